import { LOOKS, STALE_MS, troubled, type Standing, type Status } from "./states";

/** The status of a source or sink in one workflow. */
export interface Use {
  readonly workflow: string;
  readonly standing: Standing;
  /** The error from the external system, if it is failing. */
  readonly reason?: string;
  /** When the error started. */
  readonly sinceMs?: number;
  /** A sink's backlog. */
  readonly waiting?: number;
}

type End = NonNullable<Status["source"]> | Status["sinks"][number];

/** The status of one source or sink of a workflow. */
export function doingOf({ workflow, state, at_ms: atMs }: Status, end: End, nowMs: number): Use {
  const waiting = "backlog" in end ? { waiting: end.backlog } : {};
  if (state === "stopped" || state === "completed") return { workflow, standing: state, ...waiting };
  if (state === "unknown" || nowMs - atMs > STALE_MS) return { workflow, standing: "unknown", ...waiting };
  if ("paused" in end && end.paused) return { workflow, standing: "waiting", ...waiting };
  // A failed workflow is not running, but this source or sink is the cause only if it reports an error.
  if (end.blocked == null)
    return { workflow, standing: state === "failed" ? "stopped" : "running", ...waiting };
  const sinceMs = end.blocked_since_ms;
  const since = sinceMs ? { sinceMs } : {};
  return { workflow, standing: troubled(sinceMs, nowMs), reason: end.blocked, ...since, ...waiting };
}

/** The statuses of all sources or sinks in their workflows, by ID, most urgent first. */
export function usesOf(
  side: "sources" | "sinks",
  statuses: Iterable<Status>,
  nowMs: number,
): ReadonlyMap<string, readonly Use[]> {
  const all = new Map<string, Use[]>();
  for (const status of statuses) {
    const ends = side === "sinks" ? status.sinks : status.source ? [status.source] : [];
    for (const end of ends) {
      const use = doingOf(status, end, nowMs);
      const known = all.get(end.id);
      if (known) known.push(use);
      else all.set(end.id, [use]);
    }
  }
  for (const uses of all.values()) uses.sort((a, b) => LOOKS[b.standing].urgency - LOOKS[a.standing].urgency);
  return all;
}
