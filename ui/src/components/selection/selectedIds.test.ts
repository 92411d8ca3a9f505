import { act, renderHook } from "@testing-library/react";
import { expect, test } from "vitest";
import { selectionText } from "../../text/selection";
import { NONE, toggled, useSelectedIds } from "./selectedIds";

const names = (...list: string[]) => new Set(list);

test("D16: changing the filter clears the selection permanently", () => {
  const { result, rerender } = renderHook(({ filter }) => useSelectedIds(filter), {
    initialProps: { filter: "rejected" },
  });
  act(() => result.current[1](names("a/1")));
  expect(result.current[0]).toEqual(names("a/1"));
  rerender({ filter: "" });
  expect(result.current[0]).toEqual(NONE);
  rerender({ filter: "rejected" });
  expect(result.current[0]).toEqual(NONE);
});

test("D16: the page checkbox selects only that page", () => {
  expect(toggled(names("a/1"), ["a/2", "b/7"], true)).toEqual(names("a/1", "a/2", "b/7"));
  expect(toggled(names("a/1", "a/2"), ["a/1"], false)).toEqual(names("a/2"));
  expect(selectionText.selectPage(50)).toBe("Select all 50 on this page");
});
