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
  readonly left: readonly UnprocessedItem[];
  readonly state: "running" | "ended" | "cancelled";
  /** Why the job was aborted. */
  readonly broken?: Problem;
}

/** Each list's latest bulk job. It keeps running across navigation. */
export const useBulkJobs = create<Readonly<Record<ResourceKind, BulkJob | undefined>>>(() => ({
  workflows: undefined,
  sources: undefined,
  sinks: undefined,
}));

/** Cancels the job. Requests in flight still complete. */
export const cancelBulkJob = (kind: ResourceKind) =>
  useBulkJobs.setState(({ [kind]: order }) => ({ [kind]: order && { ...order, state: "cancelled" } }));

export const dismissBulkJob = (kind: ResourceKind) => useBulkJobs.setState({ [kind]: undefined });

/** Applies an action to each item with limited concurrency, and records the results. */
export async function runBulkJob(
  kind: ResourceKind,
  verb: Verb,
  ids: readonly string[],
  act: (id: string) => Promise<Outcome>,
): Promise<void> {
  useBulkJobs.setState({ [kind]: { verb, ids, done: 0, left: [], state: "running" } });
  const waiting = ids.values();
  const currentJob = () => {
    const order = useBulkJobs.getState()[kind];
    // Late results must not count toward the next job.
    return order?.ids === ids ? order : undefined;
  };
  const update = (change: (order: BulkJob) => Partial<BulkJob>) => {
    const order = currentJob();
    if (order) useBulkJobs.setState({ [kind]: { ...order, ...change(order) } });
  };
  const work = async () => {
    for (const id of waiting) {
      const outcome = await act(id);
      update(({ done, left }) =>
        outcome.came === "done" ? { done: done + 1 } : { left: [...left, { id, ...outcome }] },
      );
      if (currentJob()?.state !== "running") return;
    }
  };
  try {
    await Promise.all(Array.from({ length: CONCURRENCY }, work));
    update(({ state }) => ({ state: state === "running" ? "ended" : state }));
  } catch (error) {
    update(() => ({ state: "cancelled", broken: asProblem(error) }));
  }
}

/** Items that were skipped or failed for the same reason. */
export interface ReasonGroup extends SkippedOrFailed {
  readonly ids: readonly string[];
}

/** Groups skipped and failed items by reason. */
export function byReason(left: readonly UnprocessedItem[]): readonly ReasonGroup[] {
  const groups = new Map<string, SkippedOrFailed & { ids: string[] }>();
  for (const { id, came, why } of left) {
    const key = `${came} ${why}`;
    const group = groups.get(key) ?? { came, why, ids: [] };
    group.ids.push(id);
    groups.set(key, group);
  }
  return [...groups.values()];
}
