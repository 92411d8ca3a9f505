import { grouped } from "../format/numbers";

/** Words of lists that are searched and narrowed. */
export const listingText = {
  search: "Search by id or name",
  anyTag: "Any tag",
  tag: (name: string, n: number) => `${name} (${grouped(n)})`,
  anyType: "Any kind",
  active: { any: "Running or not", yes: "Running", no: "Stopped" },
  favourites: "Favourites",
  rows: (from: number, to: number, all: number) => `${grouped(from)}–${grouped(to)} of ${grouped(all)}`,
  page: (number: number) => `Page ${number}`,
  pager: { first: "first page", previous: "previous page", next: "next page", last: "last page" },
  nothing: "Nothing is called so",
} as const;
