import { expect, test } from "vitest";
import { withNames } from "./names";

test("a message names what has a name, and keeps other IDs", () => {
  const nameOf = (kind: string, id: string) => (kind === "workflow" ? "Orders" : id);
  expect(withNames("workflow `w1` is waiting for sink `db`: no table `w1`", nameOf)).toBe(
    "workflow “Orders” is waiting for sink `db`: no table `w1`",
  );
});
