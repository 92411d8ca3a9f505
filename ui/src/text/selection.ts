import { grouped } from "../format/numbers";

/** Strings for row selection in lists. */
export const selectionText = {
  column: "Selection",
  one: (name: string) => `Select ${name}`,
  here: (n: number) => `Select all ${grouped(n)} on this page`,
  selected: (n: number, here: number) =>
    n === here ? `${grouped(n)} selected` : `${grouped(n)} selected, ${grouped(here)} on this page`,
  clear: "Clear selection",
};
