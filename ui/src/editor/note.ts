import { isObject, member, scalar, type Json } from "../format/exact";

/** Note colors. The text keeps the page's color in both themes. */
export const COLORS = ["yellow", "blue", "green", "pink", "gray"] as const;
export type NoteColor = (typeof COLORS)[number];

/** A note's default, minimum and maximum width, in pixels. */
export const [USUAL, NARROW, WIDE] = [220, 140, 640];

/** A plain-text sticky note. It has no effect on execution. */
export interface Note {
  readonly id: string;
  readonly text: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly colour: NoteColor;
}

const number = (value: Json | undefined, usual: number) => {
  const found = Number(scalar(value) || Number.NaN);
  return Number.isFinite(found) ? found : usual;
};

/** Parses a possibly handwritten note; `undefined` if it has no ID. */
export function noteIn(value: Json): Note | undefined {
  if (!isObject(value) || typeof value["id"] !== "string" || value["id"] === "") return undefined;
  const colour = COLORS.find((each) => each === value["colour"]) ?? "yellow";
  return {
    id: value["id"],
    text: scalar(value["text"]),
    x: number(member(value["position"], "x"), 0),
    y: number(member(value["position"], "y"), 0),
    width: number(value["width"], USUAL),
    colour,
  };
}

/** Parses a document's `notes` field. For duplicate IDs, the first wins. */
export function notesIn(value: Json | undefined): readonly Note[] {
  const all = Array.isArray(value) ? value.flatMap((each) => noteIn(each) ?? []) : [];
  return all.filter((note, index) => all.findIndex(({ id }) => id === note.id) === index);
}

/** A note's style. */
export const noteStyle = (colour: NoteColor) => ({
  background: `var(--mantine-color-${colour}-light)`,
  border: `1px solid var(--mantine-color-${colour}-outline)`,
  borderRadius: "var(--mantine-radius-sm)",
});
