import { grouped } from "../format/numbers";

/** Strings for tags and favorites. */
export const labelText = {
  tags: "Tags",
  edit: "Edit tags",
  title: (id: string) => `Tags for ${id}`,
  hint: (tags: number, characters: number) =>
    `Press Enter or comma after each tag. Up to ${tags} tags of ${characters} characters each.`,
  more: (n: number) => `and ${grouped(n)} more`,
  /** The description of a workflow version created by a tag change. */
  message: (tags: readonly string[]) => (tags.length === 0 ? "No tags" : `Tags: ${tags.join(", ")}`),
  favorite: (id: string) => `Favorite: ${id}`,
  bulk: {
    add: "Tags to add",
    remove: "Tags to remove",
  },
} as const;
