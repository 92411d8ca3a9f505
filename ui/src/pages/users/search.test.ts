import { expect, test } from "vitest";
import { usersSearch } from "./search";

/** Every key is listed, because the router keeps the raw value of omitted keys. */
const nothing = { page: undefined, search: undefined, open: undefined, who: undefined };

test("parses the URL state and ignores invalid values", () => {
  expect(usersSearch({ page: 2, search: "ann", open: "change", who: "bob" })).toEqual({
    page: 2,
    search: "ann",
    open: "change",
    who: "bob",
  });
  expect(usersSearch({ page: -1, search: "", open: "explode", who: "bob" })).toStrictEqual(nothing);
  expect(usersSearch({ open: "remove" })).toStrictEqual(nothing);
  expect(usersSearch({ open: "add", search: 12 })).toEqual({ open: "add", search: "12" });
});
