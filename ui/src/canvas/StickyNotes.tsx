import { ViewportPortal } from "@xyflow/react";
import { parseNotes, noteStyle } from "../editor/note";
import type { Json } from "../format/exact";

/** Read-only notes on the canvas. `notes` is the document's field. */
export function StickyNotes({ notes }: { notes: Json }) {
  return (
    <ViewportPortal>
      {parseNotes(notes).map(({ id, text, x, y, width, colour }) => (
        <p
          key={id}
          data-note={id}
          style={{
            ...noteStyle(colour),
            position: "absolute",
            zIndex: -1,
            width,
            margin: 0,
            padding: 10,
            fontSize: 14,
            whiteSpace: "pre-wrap",
            overflowWrap: "anywhere",
            transform: `translate(${x}px, ${y}px)`,
          }}
        >
          {text}
        </p>
      ))}
    </ViewportPortal>
  );
}
