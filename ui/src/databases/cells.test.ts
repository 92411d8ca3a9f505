import { expect, test } from "vitest";
import { parseExact } from "../format/exact";
import { cellOf, headersOf } from "./cells";

test("formats each value by type", () => {
  const bytes = { name: "b", kind: "bytes" };
  expect(cellOf("AP8Q", bytes)).toEqual({ kind: "binary", bytes: 3 });
  expect(cellOf("AA==", bytes)).toEqual({ kind: "binary", bytes: 1 });
  expect(cellOf("", bytes)).toEqual({ kind: "binary", bytes: 0 });
  expect(cellOf(null, bytes)).toEqual({ kind: "null" });
  // The string "null" is not null.
  expect(cellOf("null", { name: "t", kind: "text" })).toEqual({ kind: "text", text: "null" });
  expect(cellOf(parseExact("9007199254740993"), undefined)).toEqual({
    kind: "text",
    text: "9007199254740993",
  });
  expect(cellOf(parseExact('["a", 1.50]'), undefined)).toEqual({ kind: "text", text: '["a",1.50]' });
});

test("truncates long values at a character boundary", () => {
  expect(cellOf("😀".repeat(100), undefined)).toEqual({ kind: "text", text: `${"😀".repeat(60)}…` });
  expect(cellOf("x".repeat(60), undefined)).toEqual({ kind: "text", text: "x".repeat(60) });
});

test("includes headers for empty and undeclared columns", () => {
  expect(headersOf([{ name: "id", kind: "integer" }], [{ id: 1, more: 2 }, null])).toEqual(["id", "more"]);
});
