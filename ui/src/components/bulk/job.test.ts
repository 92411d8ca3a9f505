import { expect, test } from "vitest";
import { Problem } from "../../api/problem";
import { bulkText } from "../../text/bulk";
import { CONCURRENCY, byReason, cancelBulkJob, runBulkJob, useBulkJobs } from "./job";
import type { Outcome } from "./outcome";

const ids = Array.from({ length: 20 }, (_, index) => `w${index}`);
const turn = () => new Promise((resolve) => setTimeout(resolve));
const job = () => useBulkJobs.getState().workflows;
const { verb } = bulkText;

test("D16: limits concurrency and reports every item", async () => {
  let [now, most] = [0, 0];
  await runBulkJob("workflows", verb.stop, ids, async (id): Promise<Outcome> => {
    most = Math.max(most, (now += 1));
    await turn();
    now -= 1;
    if (id === "w3" || id === "w4") return { status: "skipped", reason: "stopped already" };
    return id === "w5" ? { status: "failed", reason: "no room" } : { status: "done" };
  });
  expect(most).toBe(CONCURRENCY);
  expect(job()).toMatchObject({ state: "ended", done: 17 });
  expect(byReason(job()?.unprocessed ?? [])).toEqual([
    { status: "skipped", reason: "stopped already", ids: ["w3", "w4"] },
    { status: "failed", reason: "no room", ids: ["w5"] },
  ]);
});

test("D16: a canceled job finishes requests in flight and starts no more", async () => {
  const requestedIds: string[] = [];
  await runBulkJob("workflows", verb.delete, ids, async (id) => {
    requestedIds.push(id);
    await turn();
    if (id === "w5") cancelBulkJob("workflows");
    return { status: "done" };
  });
  expect(job()?.state).toBe("cancelled");
  expect(job()?.done).toBe(requestedIds.length);
  expect(requestedIds.length).toBeLessThan(ids.length);
});

test("aborts when the node is unreachable", async () => {
  let requestCount = 0;
  await runBulkJob("workflows", verb.start, ids, async () => {
    requestCount += 1;
    await turn();
    throw Problem.unreachable();
  });
  expect(requestCount).toBe(CONCURRENCY);
  expect(job()).toMatchObject({ state: "cancelled", done: 0, error: { status: 0 } });
});

test("jobs for different lists are independent", async () => {
  await Promise.all([
    runBulkJob("sources", verb.test, ["a", "b"], () => Promise.resolve({ status: "done" })),
    runBulkJob("sinks", verb.delete, ["c"], () => Promise.resolve({ status: "skipped", reason: "used" })),
  ]);
  expect(useBulkJobs.getState().sources).toMatchObject({ verb: verb.test, done: 2, unprocessed: [] });
  expect(useBulkJobs.getState().sinks).toMatchObject({ done: 0, unprocessed: [{ id: "c", reason: "used" }] });
});
