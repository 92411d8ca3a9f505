import { create } from "zustand";
import type { ResourceKind } from "../../api/lists";
import { asProblem, type Problem } from "../../api/problem";
import type { Verb } from "../../text/bulk";
import type { Outcome, SkippedOrFailed } from "./outcome";

/** Maximum concurrent requests, to avoid overloading the node. */
export const CONCURRENCY = 4;

/** An item that was skipped or failed. */
export interface UnprocessedItem extends SkippedOrFailed {
  readonly id: string;
}

/** A bulk job and its results so far. */
export interface BulkJob {
  readonly verb: Verb;
  /** The target IDs. */
  readonly ids: readonly string[];
  readonly done: number;
  readonly unprocessed: readonly UnprocessedItem[];
  readonly state: "running" | "ended" | "cancelled";
  /** Why the job was aborted. */
  readonly error?: Problem;
}

/** Each list's latest bulk job. It keeps running across navigation. */
export const useBulkJobs = create<Readonly<Record<ResourceKind, BulkJob | undefined>>>(() => ({
  workflows: undefined,
  sources: undefined,
  sinks: undefined,
}));

/** Cancels the job. Requests in flight still complete. */
export const cancelBulkJob = (kind: ResourceKind) =>
  useBulkJobs.setState(({ [kind]: job }) => ({ [kind]: job && { ...job, state: "cancelled" } }));

export const dismissBulkJob = (kind: ResourceKind) => useBulkJobs.setState({ [kind]: undefined });

/** Applies an action to each item with limited concurrency, and records the results. */
export async function runBulkJob(
  kind: ResourceKind,
  verb: Verb,
  ids: readonly string[],
  run: (id: string) => Promise<Outcome>,
): Promise<void> {
  useBulkJobs.setState({ [kind]: { verb, ids, done: 0, unprocessed: [], state: "running" } });
  const queue = ids.values();
  const currentJob = () => {
    const job = useBulkJobs.getState()[kind];
    // Late results must not count toward the next job.
    return job?.ids === ids ? job : undefined;
  };
  const update = (change: (job: BulkJob) => Partial<BulkJob>) => {
    const current = currentJob();
    if (current) useBulkJobs.setState({ [kind]: { ...current, ...change(current) } });
  };
  const worker = async () => {
    for (const id of queue) {
      const outcome = await run(id);
      update(({ done, unprocessed }) =>
        outcome.status === "done"
          ? { done: done + 1 }
          : { unprocessed: [...unprocessed, { id, ...outcome }] },
      );
      if (currentJob()?.state !== "running") return;
    }
  };
  try {
    await Promise.all(Array.from({ length: CONCURRENCY }, worker));
    update(({ state }) => ({ state: state === "running" ? "ended" : state }));
  } catch (error) {
    update(() => ({ state: "cancelled", error: asProblem(error) }));
  }
}

/** Items that were skipped or failed for the same reason. */
export interface ReasonGroup extends SkippedOrFailed {
  readonly ids: readonly string[];
}

/** Groups skipped and failed items by reason. */
export function byReason(unprocessed: readonly UnprocessedItem[]): readonly ReasonGroup[] {
  const groups = new Map<string, SkippedOrFailed & { ids: string[] }>();
  for (const { id, status, reason } of unprocessed) {
    const key = `${status} ${reason}`;
    const group = groups.get(key) ?? { status, reason, ids: [] };
    group.ids.push(id);
    groups.set(key, group);
  }
  return [...groups.values()];
}
