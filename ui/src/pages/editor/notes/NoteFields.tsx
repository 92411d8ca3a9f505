import { ActionIcon, ColorSwatch, Group, Textarea } from "@mantine/core";
import { IconTrash } from "@tabler/icons-react";
import { COLORS, type Note } from "../../../editor/note";
import { noteText as text } from "../../../text/canvasTools";
import type { NoteActions } from "./useNotes";

/** A note's text, color picker and remove button. */
export function NoteFields({ note, notes, hasTools }: { note: Note; notes: NoteActions; hasTools: boolean }) {
  const { id, colour } = note;
  return (
    <>
      <Textarea
        variant="unstyled"
        aria-label={text.text}
        placeholder={text.placeholder}
        autosize
        autoFocus={notes.newNoteId === id}
        px={10}
        value={note.text}
        onChange={(event) => notes.change(id, { text: event.currentTarget.value }, "text")}
      />
      {hasTools && (
        <Group gap={2} px={8} pb={6} className="note-tools">
          {COLORS.map((color) => (
            <ColorSwatch
              key={color}
              component="button"
              type="button"
              size="2.6em"
              color={`var(--mantine-color-${color}-filled)`}
              aria-label={text.colors[color]}
              aria-pressed={color === colour}
              style={{ cursor: "pointer", outline: color === colour ? "2px solid currentColor" : undefined }}
              onClick={() => notes.change(id, { colour: color })}
            />
          ))}
          <ActionIcon
            variant="subtle"
            color="red"
            size="2.6em"
            ms="auto"
            aria-label={text.remove}
            onClick={() => notes.remove(id)}
          >
            <IconTrash size={16} />
          </ActionIcon>
        </Group>
      )}
    </>
  );
}
