import { Paper, Stack, Title } from "@mantine/core";
import { ViewportPortal } from "@xyflow/react";
import { notesIn, noteStyle } from "../../../editor/note";
import type { Json } from "../../../format/exact";
import { noteText } from "../../../text/canvasTools";
import { NoteCard } from "./NoteCard";
import { NoteFields } from "./NoteFields";
import type { NoteActions } from "./useNotes";

/** Editable notes on the canvas. */
export function Notes({ of, notes }: { of: Json | undefined; notes: NoteActions }) {
  return (
    <ViewportPortal>
      {notesIn(of).map((note) => (
        <NoteCard key={note.id} note={note} notes={notes} />
      ))}
    </ViewportPortal>
  );
}

/** Editable notes as a list, for views without a canvas. */
export function ListedNotes({ of, notes }: { of: Json | undefined; notes: NoteActions }) {
  const all = notesIn(of);
  if (all.length === 0) return null;
  return (
    <Stack gap="xs" mt="md" component="section" aria-label={noteText.title}>
      <Title order={3}>{noteText.title}</Title>
      {all.map((note) => (
        <Paper key={note.id} data-note={note.id} style={noteStyle(note.colour)}>
          <NoteFields note={note} notes={notes} hasTools />
        </Paper>
      ))}
    </Stack>
  );
}
