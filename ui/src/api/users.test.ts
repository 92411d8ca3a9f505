import { expect, test } from "vitest";
import { rolesUpTo } from "./users";

test("D21: nobody is offered a token that may more than they may", () => {
  expect(rolesUpTo("Viewer")).toEqual(["Viewer"]);
  expect(rolesUpTo("Editor")).toEqual(["Viewer", "Editor"]);
  expect(rolesUpTo("Administrator")).toEqual(["Viewer", "Editor", "Administrator"]);
});
