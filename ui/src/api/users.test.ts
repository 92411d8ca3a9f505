import { expect, test } from "vitest";
import { rolesUpTo } from "./users";

test("D21: a token cannot have a higher role than its creator", () => {
  expect(rolesUpTo("Viewer")).toEqual(["Viewer"]);
  expect(rolesUpTo("Editor")).toEqual(["Viewer", "Editor"]);
  expect(rolesUpTo("Administrator")).toEqual(["Viewer", "Editor", "Administrator"]);
});
