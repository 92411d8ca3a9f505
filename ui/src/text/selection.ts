import { grouped } from "../format/numbers";

/** Strings for row selection in lists. */
export const selectionText = {
  column: "Selection",
  selectRow: (name: string) => `Select ${name}`,
  selectPage: (n: number) => `Select all ${grouped(n)} on this page`,
  selected: (n: number, onPage: number) =>
    n === onPage ? `${grouped(n)} selected` : `${grouped(n)} selected, ${grouped(onPage)} on this page`,
  clear: "Clear selection",
};
