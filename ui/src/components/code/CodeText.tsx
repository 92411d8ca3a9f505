import { Skeleton } from "@mantine/core";
import { lazy, Suspense } from "react";

export interface CodeTextProps {
  /** The accessible name. */
  readonly label: string;
  /** The initial text. Change `key` to load a different one. */
  readonly initial: string;
  readonly readOnly?: boolean;
  readonly autoFocus?: boolean;
  /** A range to select and scroll into view. */
  readonly selection?: { readonly from: number; readonly to: number } | undefined;
  readonly onChange?: (text: string) => void;
}

// The editor is larger than any page, so it is loaded on first use.
const Editor = lazy(() => import("./Editor").then((module) => ({ default: module.Editor })));

/** A text editor that preserves line breaks, tabs and digits exactly. */
export function CodeText(props: CodeTextProps) {
  return (
    <Suspense fallback={<Skeleton h={160} aria-busy />}>
      <Editor {...props} />
    </Suspense>
  );
}
