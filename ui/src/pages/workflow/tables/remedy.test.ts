import { expect, test } from "vitest";
import type { TableStatus } from "../../../api/tables";
import { problemsOf } from "./remedy";

const problem = (cause: string, reason: string) =>
  problemsOf({ divergences: [{ cause, reason, repairing: false }] } as TableStatus)[0];

test("advice for the command line becomes a button, and other advice stays", () => {
  expect(
    problem("unverified", "the sink is new; run `hermod verify --repair`, or request a snapshot"),
  ).toMatchObject({ reason: "The sink is new.", advice: "", remedy: "repair" });
  expect(
    problem("unverified", "a step changed; request a snapshot, or run `hermod verify` if not"),
  ).toMatchObject({ advice: "", remedy: "snapshot" });
  expect(problem("step", "a row left; set `on_row_exit`, then request a snapshot")).toMatchObject({
    advice: "Set `on_row_exit`, then request a snapshot.",
    remedy: "snapshot",
  });
});
