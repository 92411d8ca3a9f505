import { useEffect, useRef } from "react";
import { focusField } from "../../forms/focus";
import { fieldOf } from "./useFindings";
import type { WorkbenchState } from "./useWorkbench";

/** Focuses the requested field, or the first one. */
export function useRequestedFocus({ focusPointer, setFocusPointer }: WorkbenchState, id: string) {
  const containerRef = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (focusPointer === undefined) return;
    if (focusPointer === id) {
      // For a new source or sink, focus its configuration instead of the selector.
      const first = ['[id^="/config/"]', "input, select, textarea"].map((item) =>
        containerRef.current?.querySelector<HTMLElement>(item),
      );
      first.find((item) => item)?.focus();
    } else if (focusPointer.startsWith("/")) focusField(fieldOf(focusPointer));
    else return;
    setFocusPointer(undefined);
  }, [focusPointer, setFocusPointer, id]);
  return containerRef;
}
