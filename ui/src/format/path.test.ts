import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { pathAt, pathOf } from "./path";

test("field paths match the manual's notation", () => {
  const manual = readFileSync("../docs/reference/workflows.md", "utf8");
  const paths = [
    ["customer", "address", "city"],
    ["items", "0", "sku"],
    ["pod", "labels", "app.kubernetes.io/name"],
  ];
  for (const names of paths) expect(manual).toContain(`\`${pathOf(names)}\``);
  expect(pathAt("/items/0/sku")).toBe("items.0.sku");
});

test("falls back to a JSON pointer if dots cannot express the path", () => {
  expect(pathOf(["/a", "b"])).toBe("/~1a/b");
  expect(pathOf(["a", ""])).toBe("/a/");
  expect(pathOf([])).toBe("");
});
