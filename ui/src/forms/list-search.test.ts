import { expect, test } from "vitest";
import { pageOf, readFilterSearch } from "./list-search";

test("parses list filters from the URL and ignores invalid values", () => {
  const params = {
    page: 3,
    search: 42,
    tag: "billing",
    favourite: true,
    type: "file",
    active: false,
    other: 1,
  };
  expect(readFilterSearch("workflows", params)).toEqual({
    page: 3,
    search: "42",
    tag: "billing",
    favourite: true,
    active: false,
  });
  expect(readFilterSearch("sinks", params)).toMatchObject({ type: "file" });
  expect(readFilterSearch("sinks", params)).not.toHaveProperty("active");
  expect(readFilterSearch("workflows", { page: 1, tag: "", favourite: "yes", active: "maybe" })).toEqual({});
  expect(pageOf({ tag: "billing" })).toEqual({ page: 1, limit: 50, tag: "billing" });
});
