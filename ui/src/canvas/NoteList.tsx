import { Paper, Stack, Title } from "@mantine/core";
import { parseNotes, noteStyle } from "../editor/note";
import type { Json } from "../format/exact";

/** A workflow's notes as a list, for views without a canvas. `notes` is the document's field. */
export function NoteList({ notes, title }: { notes: Json; title: string }) {
  const all = parseNotes(notes);
  if (all.length === 0) return null;
  return (
    <Stack gap="xs" component="section" aria-label={title}>
      <Title order={3}>{title}</Title>
      {all.map(({ id, text, colour }) => (
        <Paper
          key={id}
          p="sm"
          fz="sm"
          data-note={id}
          style={{ ...noteStyle(colour), whiteSpace: "pre-wrap", overflowWrap: "anywhere" }}
        >
          {text}
        </Paper>
      ))}
    </Stack>
  );
}
