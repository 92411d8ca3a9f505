import { useState, type RefObject } from "react";
import type { CanvasHandle } from "../../../canvas/useKeyboardNavigation";
import type { DraftStore } from "../../../editor/draft";
import { DEFAULT_WIDTH, type Note } from "../../../editor/note";
import { addNotes, belowAll, changeNote, removeNotes } from "../../../editor/notes";

/** Actions on a draft's notes. Each is one undo step. */
export function useNotes(draft: DraftStore, canvas: RefObject<CanvasHandle | null>) {
  const { edit } = draft.getState();
  /** The newly added note, which receives focus. */
  const [newNoteId, setNewNoteId] = useState<string>();
  return {
    newNoteId,
    /** Adds an empty note at the center of the viewport, or below everything if there is no canvas. */
    add: () => {
      const { x, y, width, height } = (
        document.querySelector(".canvas") ?? document.body
      ).getBoundingClientRect();
      const middle = canvas.current?.toCanvasPosition(x + width / 2, y + height / 3);
      edit((before) => {
        const position = middle ? { x: middle.x - DEFAULT_WIDTH / 2, y: middle.y } : belowAll(before);
        const note = { text: "", ...position, width: DEFAULT_WIDTH, colour: "yellow" } as const;
        const updated = addNotes(before, [note]);
        setNewNoteId(updated.ids[0]);
        return updated.document;
      });
    },
    /** Consecutive changes to the same `part`, such as keystrokes, are one undo step. */
    change: (id: string, next: Partial<Omit<Note, "id">>, part?: string) =>
      edit((before) => changeNote(before, id, next), part && `${id} ${part}`),
    remove: (id: string) => edit((before) => removeNotes(before, new Set([id]))),
  };
}

export type NoteActions = ReturnType<typeof useNotes>;
