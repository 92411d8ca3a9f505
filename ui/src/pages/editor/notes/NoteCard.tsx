import { IconGripHorizontal } from "@tabler/icons-react";
import { useState, type FocusEvent, type KeyboardEvent } from "react";
import { MIN_WIDTH, noteStyle, MAX_WIDTH, type Note } from "../../../editor/note";
import { noteText as text } from "../../../text/canvasTools";
import { NoteFields } from "./NoteFields";
import { useDrag } from "./useDrag";
import type { NoteActions } from "./useNotes";

/** Distance that an arrow key moves a note, in pixels. */
const STEP = 16;

const ARROWS: Readonly<Record<string, readonly [number, number]>> = {
  ArrowLeft: [-STEP, 0],
  ArrowRight: [STEP, 0],
  ArrowUp: [0, -STEP],
  ArrowDown: [0, STEP],
};

const widthOf = (requestedWidth: number) => Math.min(MAX_WIDTH, Math.max(MIN_WIDTH, requestedWidth));

/** An editable note. Drag its bar to move it, or its border to resize it. */
export function NoteCard({ note, notes }: { note: Note; notes: NoteActions }) {
  const { id, colour } = note;
  const [isActive, setActive] = useState(notes.newNoteId === id);
  const move = useDrag((offset) => notes.change(id, { x: note.x + offset.x, y: note.y + offset.y }));
  const resize = useDrag((offset) => notes.change(id, { width: widthOf(note.width + offset.x) }));
  const [x, y] = [note.x + (move.offset?.x ?? 0), note.y + (move.offset?.y ?? 0)];
  const onKeyDown = (event: KeyboardEvent) => {
    const arrow = ARROWS[event.key];
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (arrow && event.shiftKey) notes.change(id, { width: widthOf(note.width + arrow[0]) }, "width");
    else if (arrow) notes.change(id, { x: note.x + arrow[0], y: note.y + arrow[1] }, "place");
    else if (event.key === "Delete" || event.key === "Backspace") notes.remove(id);
    else return;
    event.preventDefault();
    // The key must not affect the graph's selection.
    event.stopPropagation();
  };
  return (
    <div
      className="note nopan nowheel"
      data-note={id}
      style={{
        ...noteStyle(colour),
        width: widthOf(note.width + (resize.offset?.x ?? 0)),
        transform: `translate(${x}px, ${y}px)`,
      }}
      onFocus={() => setActive(true)}
      onBlur={(event: FocusEvent) => {
        if (!event.currentTarget.contains(event.relatedTarget)) setActive(false);
      }}
    >
      <button
        type="button"
        className="note-bar"
        aria-label={text.label(note.text.split("\n", 1)[0] ?? "")}
        title={text.keyboardHint}
        onKeyDown={onKeyDown}
        {...move.handlers}
      >
        <IconGripHorizontal size={16} aria-hidden />
      </button>
      <NoteFields note={note} notes={notes} hasTools={isActive} />
      <div className="note-border" title={text.resize} {...resize.handlers} />
    </div>
  );
}
