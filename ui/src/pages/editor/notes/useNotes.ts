import { useState, type RefObject } from "react";
import type { CanvasHandle } from "../../../canvas/useKeys";
import type { DraftStore } from "../../../editor/draft";
import { USUAL, type Note } from "../../../editor/note";
import { addNotes, belowAll, changeNote, removeNotes } from "../../../editor/notes";

/** What can be done to the notes of a draft; each is one step that can be undone. */
export function useNotes(draft: DraftStore, canvas: RefObject<CanvasHandle | null>) {
  const { edit } = draft.getState();
  /** The one that was just made: somebody wants to write into it. */
  const [fresh, setFresh] = useState<string>();
  return {
    fresh,
    /** Puts an empty one into the middle of what is seen; where no picture is, below all that is in it. */
    add: () => {
      const { x, y, width, height } = (
        document.querySelector(".canvas") ?? document.body
      ).getBoundingClientRect();
      const middle = canvas.current?.placeAt(x + width / 2, y + height / 3);
      edit((before) => {
        const place = middle ? { x: middle.x - USUAL / 2, y: middle.y } : belowAll(before);
        const note = { text: "", ...place, width: USUAL, colour: "yellow" } as const;
        const grown = addNotes(before, [note]);
        setFresh(grown.ids[0]);
        return grown.document;
      });
    },
    /** Changes of one `part` that follow each other, such as letters, are one step. */
    change: (id: string, next: Partial<Omit<Note, "id">>, part?: string) =>
      edit((before) => changeNote(before, id, next), part && `${id} ${part}`),
    remove: (id: string) => edit((before) => removeNotes(before, new Set([id]))),
  };
}

export type NoteActions = ReturnType<typeof useNotes>;
