import { isObject, member, scalar, type Json } from "../format/exact";

/** Note colors. The text keeps the page's color in both themes. */
export const COLORS = ["yellow", "blue", "green", "pink", "gray"] as const;
export type NoteColor = (typeof COLORS)[number];

/** A note's default, minimum and maximum width, in pixels. */
export const [DEFAULT_WIDTH, MIN_WIDTH, MAX_WIDTH] = [220, 140, 640];

/** A plain-text sticky note. It has no effect on execution. */
export interface Note {
  readonly id: string;
  readonly text: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly colour: NoteColor;
}

const numberOr = (value: Json | undefined, fallback: number) => {
  const parsed = Number(scalar(value) || Number.NaN);
  return Number.isFinite(parsed) ? parsed : fallback;
};

/** Parses a possibly handwritten note; `undefined` if it has no ID. */
export function parseNote(value: Json): Note | undefined {
  if (!isObject(value) || typeof value["id"] !== "string" || value["id"] === "") return undefined;
  const colour = COLORS.find((color) => color === value["colour"]) ?? "yellow";
  return {
    id: value["id"],
    text: scalar(value["text"]),
    x: numberOr(member(value["position"], "x"), 0),
    y: numberOr(member(value["position"], "y"), 0),
    width: numberOr(value["width"], DEFAULT_WIDTH),
    colour,
  };
}

/** Parses a document's `notes` field. For duplicate IDs, the first wins. */
export function parseNotes(value: Json | undefined): readonly Note[] {
  const all = Array.isArray(value) ? value.flatMap((item) => parseNote(item) ?? []) : [];
  return all.filter((note, index) => all.findIndex(({ id }) => id === note.id) === index);
}

/** A note's style. */
export const noteStyle = (colour: NoteColor) => ({
  background: `var(--mantine-color-${colour}-light)`,
  border: `1px solid var(--mantine-color-${colour}-outline)`,
  borderRadius: "var(--mantine-radius-sm)",
});
