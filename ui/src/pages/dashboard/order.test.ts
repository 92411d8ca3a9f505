import { expect, test } from "vitest";
import type { SummarizedWorkflow } from "../../app/summaries";
import type { Health, Status } from "../../status/states";
import { HEALTH_LABELS } from "../../status/summary";
import { groupWorkflows, totals, nearlyFull } from "./order";

function summarized(id: string, health: Health, deadLetters: number | null = 0): SummarizedWorkflow {
  const status: Status = { workflow: id, state: "running", sinks: [], at_ms: 1, dead_letters: deadLetters };
  return {
    workflow: { id, active: true, status },
    metrics: undefined,
    statusSummary: { health, label: HEALTH_LABELS[health], detail: "" },
  };
}

const ids = (list: readonly SummarizedWorkflow[]) => list.map((item) => item.workflow.id);

test("sorts problems first by severity, and does not treat stopped workflows as problems", () => {
  const groups = groupWorkflows([
    summarized("a-running", "running"),
    summarized("b-stopped", "stopped"),
    summarized("c-retrying", "retrying"),
    summarized("d-failed", "failed"),
    summarized("e-stalled", "stalled"),
    summarized("f-idle", "idle"),
  ]);
  expect(ids(groups.attention)).toEqual(["d-failed", "e-stalled", "c-retrying"]);
  expect(ids(groups.healthy)).toEqual(["a-running", "f-idle"]);
  expect(ids(groups.notRunning)).toEqual(["b-stopped"]);
});

test("D6: a workflow that has not reported is a problem, not running", () => {
  expect(
    ids(groupWorkflows([summarized("a", "running"), summarized("b", "unknown", null)]).attention),
  ).toEqual(["b"]);
});

test("D10: dead letters need attention even if everything else is delivered", () => {
  const groups = groupWorkflows([
    summarized("a", "running", 3),
    summarized("b", "stopped", 7),
    summarized("c", "running"),
  ]);
  expect(ids(groups.attention)).toEqual(["a", "b"]);
});

test("sums metrics across workflows and takes the oldest waiting message", () => {
  const withBacklog = (id: string, backlog: number, oldest: number) => {
    const one = summarized(id, "running", 2);
    const sink = { id: "s", type: "file", next: 1, backlog, oldest_ms: oldest, lagging: false };
    const status = { ...one.workflow.status, at_ms: 9_000, sinks: [sink] } as Status;
    return { ...one, workflow: { ...one.workflow, status } };
  };
  const all = totals([withBacklog("a", 5, 1_000), withBacklog("b", 0, 1), summarized("c", "idle")]);
  expect(all).toEqual({ inRate: undefined, outRate: undefined, waiting: 5, oldestMs: 8_000, deadLetters: 4 });
});

test("lists disks with under 10% free, fullest first, and ignores unknown ones", () => {
  const member = (name: string, free_bytes?: number) => ({
    name,
    id: name,
    address: "",
    role: "follower",
    voter: true,
    ...(free_bytes === undefined ? {} : { disk: { total_bytes: 1_000, free_bytes } }),
  });
  const members = [member("roomy", 100), member("tight", 99), member("full", 0), member("unknown")];
  expect(nearlyFull(members).map(({ name }) => name)).toEqual(["full", "tight"]);
});
