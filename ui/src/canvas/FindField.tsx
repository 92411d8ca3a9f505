import { Select } from "@mantine/core";
import { useEffect, useRef } from "react";
import type { Graph } from "../editor/graph";
import { canvasText as text } from "../text/canvas";
import { appearanceOf, appearanceLabel } from "./appearance";

/** Maximum results listed. Typing more narrows them down. */
const MAX_SHOWN = 50;

/** A search field for nodes by ID or description. Focused on mount. */
export function FindField({ graph, onChange }: { graph: Graph; onChange: (id: string | null) => void }) {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  return (
    <Select
      ref={field}
      aria-label={text.find}
      placeholder={text.find}
      data-autofocus
      searchable
      defaultDropdownOpened
      selectFirstOptionOnChange
      w={280}
      limit={MAX_SHOWN}
      nothingFoundMessage={text.noMatches}
      comboboxProps={{ withinPortal: false }}
      data={graph.nodes.map((node) => ({
        value: node.id,
        label: `${node.id} · ${appearanceLabel(appearanceOf(node, undefined))}`,
      }))}
      onChange={onChange}
    />
  );
}
