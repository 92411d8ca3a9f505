import { expect, test } from "vitest";
import type { TableStatus } from "../../../api/tables";
import { problemsOf } from "./remedy";

const problem = (cause: string, reason: string, remedy?: string) =>
  problemsOf({ divergences: [{ cause, reason, remedy, repairing: false }] } as TableStatus)[0];

test("the button replaces the advice of a remedy that needs no preparation", () => {
  expect(
    problem("unverified", "the sink is new; run `hermod verify --repair`, or request a snapshot", "repair"),
  ).toMatchObject({ reason: "The sink is new.", advice: "", remedy: "repair" });
  expect(
    problem("unverified", "a step changed; request a snapshot, or run `hermod verify` if not", "snapshot"),
  ).toMatchObject({ advice: "", remedy: "snapshot" });
  expect(problem("step", "a row left. Set `on_row_exit`, then request a snapshot", "snapshot")).toMatchObject(
    {
      advice: "Set `on_row_exit`, then request a snapshot.",
      remedy: "snapshot",
    },
  );
});

test("the node chooses the button, whatever the reason says", () => {
  expect(problem("sink", "the target lost changes", "repair")?.remedy).toBe("repair");
  expect(problem("sink", "run `hermod verify --repair`", "snapshot")?.remedy).toBe("snapshot");
});

test("a divergence from a node that names no remedy still has a button", () => {
  expect(problem("dead_letters", "1 change is missing")?.remedy).toBe("replay");
  expect(problem("source", "the slot was lost")?.remedy).toBe("snapshot");
});

test("a table that is not captured shows its SQL, and offers no snapshot", () => {
  const reason = "it has no key; run `CREATE INDEX i; ALTER TABLE t` there";
  const divergences = [{ cause: "source", reason, remedy: "snapshot" }];
  expect(problemsOf({ not_captured: reason, divergences } as TableStatus)).toEqual([
    { reason: "It has no key.", advice: "Run `CREATE INDEX i; ALTER TABLE t` there.", remedy: "editSource" },
  ]);
});
