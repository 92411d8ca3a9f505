import { HEALTH_STYLES, STALE_MS, failureHealth, type Health, type Status } from "./states";

/** The status of a source or sink in one workflow. */
export interface ConnectionUsage {
  readonly workflow: string;
  readonly health: Health;
  /** The error from the external system, if it is failing. */
  readonly reason?: string;
  /** When the error started. */
  readonly sinceMs?: number;
  /** A sink's backlog. */
  readonly waiting?: number;
}

type EndpointStatus = NonNullable<Status["source"]> | Status["sinks"][number];

/** The status of one source or sink of a workflow. */
export function usageOf(
  { workflow, state, source, at_ms: atMs }: Status,
  connection: EndpointStatus,
  nowMs: number,
): ConnectionUsage {
  const waiting = "backlog" in connection ? { waiting: connection.backlog } : {};
  if (state === "stopped" || state === "completed") return { workflow, health: state, ...waiting };
  if (state === "unknown" || nowMs - atMs > STALE_MS) return { workflow, health: "unknown", ...waiting };
  if ("paused" in connection && connection.paused) return { workflow, health: "waiting", ...waiting };
  const bottleneck = source?.lag?.behind ? source.lag.bottleneck : undefined;
  const isBottleneck =
    bottleneck?.id === connection.id && bottleneck.kind === ("backlog" in connection ? "sink" : "source");
  if (connection.blocked == null && isBottleneck) return { workflow, health: "behind", ...waiting };
  // A failed workflow is not running, but this source or sink is the cause only if it reports an error.
  if (connection.blocked == null)
    return { workflow, health: state === "failed" ? "stopped" : "running", ...waiting };
  const sinceMs = connection.blocked_since_ms;
  const since = sinceMs ? { sinceMs } : {};
  return {
    workflow,
    health: failureHealth(sinceMs, nowMs),
    reason: connection.blocked,
    ...since,
    ...waiting,
  };
}

/** The statuses of all sources or sinks in their workflows, by ID, most urgent first. */
export function usageById(
  side: "sources" | "sinks",
  statuses: Iterable<Status>,
  nowMs: number,
): ReadonlyMap<string, readonly ConnectionUsage[]> {
  const all = new Map<string, ConnectionUsage[]>();
  for (const status of statuses) {
    const connections = side === "sinks" ? status.sinks : status.source ? [status.source] : [];
    for (const connection of connections) {
      const usage = usageOf(status, connection, nowMs);
      const existing = all.get(connection.id);
      if (existing) existing.push(usage);
      else all.set(connection.id, [usage]);
    }
  }
  for (const usages of all.values())
    usages.sort((a, b) => HEALTH_STYLES[b.health].urgency - HEALTH_STYLES[a.health].urgency);
  return all;
}
