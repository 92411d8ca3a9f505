import { expect, test } from "vitest";
import { blocks, errorPage } from "./pages";

test("an error code's page is built in, with its cause and remedy", () => {
  const page = errorPage("HMD-0010");
  const [title, cause, ...rest] = blocks(page ?? "");
  expect([title, cause?.text]).toEqual([{ depth: 1, text: "HMD-0010: workflow failed" }, "Cause"]);
  expect(rest.map((block) => block.text)).toContain("What to do");
  expect(errorPage("HMD-9999")).toBeUndefined();
});

test("links are reduced to their text", () => {
  expect(blocks("See [the\nlist](../a.md#b).")).toEqual([{ depth: 0, text: "See the list." }]);
});
