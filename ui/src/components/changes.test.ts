import { expect, test } from "vitest";
import { changesOf } from "./changes";

test("D2: lists each value that was changed concurrently", () => {
  const original = { role: "Viewer", email: "a@example.org", disabled: false };
  const theirs = { ...original, role: "Editor", disabled: true };
  const changes = changesOf(original, theirs, [
    ["Role", (each) => each.role],
    ["Email", (each) => each.email],
    ["May not log in", (each) => (each.disabled ? "yes" : "no")],
  ]);
  expect(changes).toEqual([
    { what: "Role", was: "Viewer", is: "Editor" },
    { what: "May not log in", was: "no", is: "yes" },
  ]);
});
