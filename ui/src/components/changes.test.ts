import { expect, test } from "vitest";
import { changesOf } from "./changes";

test("D2: lists each value that was changed concurrently", () => {
  const original = { role: "Viewer", email: "a@example.org", disabled: false };
  const theirs = { ...original, role: "Editor", disabled: true };
  const changes = changesOf(original, theirs, [
    ["Role", (item) => item.role],
    ["Email", (item) => item.email],
    ["May not log in", (item) => (item.disabled ? "yes" : "no")],
  ]);
  expect(changes).toEqual([
    { field: "Role", before: "Viewer", after: "Editor" },
    { field: "May not log in", before: "no", after: "yes" },
  ]);
});
