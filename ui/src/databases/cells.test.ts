import { expect, test } from "vitest";
import { parseExact } from "../format/exact";
import { cellOf, headsOf } from "./cells";

test("a value is shown as what it is", () => {
  const bytes = { name: "b", kind: "bytes" };
  expect(cellOf("AP8Q", bytes)).toEqual({ is: "binary", bytes: 3 });
  expect(cellOf("AA==", bytes)).toEqual({ is: "binary", bytes: 1 });
  expect(cellOf("", bytes)).toEqual({ is: "binary", bytes: 0 });
  expect(cellOf(null, bytes)).toEqual({ is: "null" });
  // The string "null" is not null.
  expect(cellOf("null", { name: "t", kind: "text" })).toEqual({ is: "text", text: "null" });
  expect(cellOf(parseExact("9007199254740993"), undefined)).toEqual({ is: "text", text: "9007199254740993" });
  expect(cellOf(parseExact('["a", 1.50]'), undefined)).toEqual({ is: "text", text: '["a",1.50]' });
});

test("a long value is cut, and no character is", () => {
  expect(cellOf("😀".repeat(100), undefined)).toEqual({ is: "text", text: `${"😀".repeat(60)}…` });
  expect(cellOf("x".repeat(60), undefined)).toEqual({ is: "text", text: "x".repeat(60) });
});

test("columns without a value have a head, and so has what no column is known of", () => {
  expect(headsOf([{ name: "id", kind: "integer" }], [{ id: 1, more: 2 }, null])).toEqual(["id", "more"]);
});
