import { expect, test } from "vitest";
import { returnPath } from "./returnPath";

test.each(["/", "/workflows/a?view=table#b", "/logs?q=a%5Cb&u=//c"])("%j is a page of this site", (to) => {
  expect(returnPath(to)).toBe(to);
});

test.each([
  undefined,
  "",
  "//evil",
  "https://evil",
  "javascript:alert(1)",
  "/\\evil",
  "/\t/evil",
  "/\n/evil",
  "/.//evil",
  "/a/..//evil",
  "/%2Fevil",
  "/%5cevil",
  "/%09/evil",
  "/%",
])("%j is dropped", (to) => {
  expect(returnPath(to)).toBeUndefined();
});
