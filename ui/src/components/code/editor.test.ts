import { expect, test } from "vitest";
import { exactState } from "./Editor";

test("D13: the editor round-trips line breaks, tabs, marks and digits", () => {
  const text = '\ufeff{"n": 9007199254740993,\r\n\t"a": "x\u2028\u0000"}\r\n\r';
  const state = exactState(text);
  expect(state.sliceDoc()).toBe(text);
  const edited = state.update({ changes: { from: 8, to: 8, insert: "1" } }).state.sliceDoc();
  expect(edited).toBe(text.slice(0, 8) + "1" + text.slice(8));
});
