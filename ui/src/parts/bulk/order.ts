import { create } from "zustand";
import type { Kind } from "../../api/lists";
import { asProblem, type Problem } from "../../api/problem";
import type { Verb } from "../../text/bulk";
import type { Outcome, Refused } from "./outcome";

/** Maximum concurrent requests, to avoid overloading the node. */
export const AT_ONCE = 4;

/** An item that was skipped or failed. */
export interface Left extends Refused {
  readonly id: string;
}

/** A bulk job and its results so far. */
export interface Order {
  readonly verb: Verb;
  /** The target IDs. */
  readonly ids: readonly string[];
  readonly done: number;
  readonly left: readonly Left[];
  readonly state: "running" | "ended" | "cancelled";
  /** Why the job was aborted. */
  readonly broken?: Problem;
}

/** Each list's latest bulk job. It keeps running across navigation. */
export const useOrders = create<Readonly<Record<Kind, Order | undefined>>>(() => ({
  workflows: undefined,
  sources: undefined,
  sinks: undefined,
}));

/** Cancels the job. Requests in flight still complete. */
export const cancelOrder = (kind: Kind) =>
  useOrders.setState(({ [kind]: order }) => ({ [kind]: order && { ...order, state: "cancelled" } }));

export const closeOrder = (kind: Kind) => useOrders.setState({ [kind]: undefined });

/** Applies an action to each item with limited concurrency, and records the results. */
export async function carryOut(
  kind: Kind,
  verb: Verb,
  ids: readonly string[],
  act: (id: string) => Promise<Outcome>,
): Promise<void> {
  useOrders.setState({ [kind]: { verb, ids, done: 0, left: [], state: "running" } });
  const waiting = ids.values();
  const mine = () => {
    const order = useOrders.getState()[kind];
    // Late results must not count toward the next job.
    return order?.ids === ids ? order : undefined;
  };
  const update = (change: (order: Order) => Partial<Order>) => {
    const order = mine();
    if (order) useOrders.setState({ [kind]: { ...order, ...change(order) } });
  };
  const work = async () => {
    for (const id of waiting) {
      const outcome = await act(id);
      update(({ done, left }) =>
        outcome.came === "done" ? { done: done + 1 } : { left: [...left, { id, ...outcome }] },
      );
      if (mine()?.state !== "running") return;
    }
  };
  try {
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    update(({ state }) => ({ state: state === "running" ? "ended" : state }));
  } catch (error) {
    update(() => ({ state: "cancelled", broken: asProblem(error) }));
  }
}

/** Items that were skipped or failed for the same reason. */
export interface Alike extends Refused {
  readonly ids: readonly string[];
}

/** Groups skipped and failed items by reason. */
export function byReason(left: readonly Left[]): readonly Alike[] {
  const groups = new Map<string, Refused & { ids: string[] }>();
  for (const { id, came, why } of left) {
    const key = `${came} ${why}`;
    const group = groups.get(key) ?? { came, why, ids: [] };
    group.ids.push(id);
    groups.set(key, group);
  }
  return [...groups.values()];
}
