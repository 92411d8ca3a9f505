import type { Backlog, BufferGroup, Cluster } from "../../api/cluster";
import { grouped } from "../../format/numbers";
import { cluster as strings } from "../../text/cluster";
import { stateOf } from "../dashboard/quorum";

/** Describes the cluster's fault tolerance or loss of quorum. */
export function describeQuorum(cluster: Cluster): string {
  if (cluster.term == null) return strings.externalStore;
  const voters = cluster.members.filter((member) => member.voter).length;
  const reachableVoters = cluster.members.filter(
    (member) => member.voter && stateOf(cluster, member) !== "unreachable",
  ).length;
  if (!cluster.writable && reachableVoters * 2 <= voters) return strings.quorumLost(reachableVoters, voters);
  if (cluster.limited_by != null) return strings.limitedTolerance(cluster.survives, cluster.limited_by);
  return voters === 1 ? strings.singleVoter : strings.faultTolerance(cluster.survives, voters);
}

const LISTED_WORKFLOWS_MAX = 10;

/** Describes cut links, wrong secrets, conflicts, skewed clocks, and the workflows that depend on a single disk. */
export function clusterWarnings(cluster: Cluster): string[] {
  const warnings = (cluster.cut_links ?? []).map(strings.cutLink);
  for (const { node, address } of cluster.secret_mismatches ?? []) {
    warnings.push(strings.secretMismatch(cluster.node, node ?? address));
  }
  for (const { node, group } of cluster.conflicts ?? []) warnings.push(strings.conflict(node, group));
  for (const [node, skewMs] of Object.entries(cluster.clock_skew_ms ?? {})) {
    warnings.push(strings.clockSkew(node, skewMs));
  }
  for (const [node, syncMs] of Object.entries(cluster.slow_sync_ms ?? {})) {
    warnings.push(strings.slowDisk(node, syncMs));
  }
  const workflows = cluster.unreplicated_workflows ?? [];
  const shown = workflows.slice(0, LISTED_WORKFLOWS_MAX);
  if (shown.length > 0) warnings.push(strings.unreplicated(shown, workflows.length - shown.length));
  const data = (cluster.unreplicated_data ?? []).slice(0, LISTED_WORKFLOWS_MAX);
  return [...warnings, ...data.map(strings.unreplicatedData)];
}

/** Whether the nodes host the store themselves, which enables leadership transfer and removal. */
export function hostsStore(cluster: Cluster): boolean {
  return cluster.term != null;
}

/** A stream's state. */
export function backlogStateOf(backlog: Backlog): "barred" | "stranded" | "inUse" {
  if (backlog.barred) return "barred";
  return backlog.stranded ? "stranded" : "inUse";
}

/** The total messages in some streams. If a count is unknown, the total is a lower bound. */
export function totalMessages(backlogs: readonly Backlog[]): string {
  const messageCounts = backlogs.flatMap((backlog) => backlog.messages ?? []);
  if (messageCounts.length === 0 && backlogs.length > 0) return "–";
  const sum = grouped(messageCounts.reduce((all, count) => all + count, 0));
  return messageCounts.length < backlogs.length ? `≥ ${sum}` : sum;
}

const ORDER = { stranded: 0, inUse: 1, barred: 2 } as const;

/** Sorts streams that need attention first. */
export function byUrgency(backlogs: readonly Backlog[]): Backlog[] {
  return [...backlogs].sort(
    (a, b) =>
      ORDER[backlogStateOf(a)] - ORDER[backlogStateOf(b)] ||
      (b.messages ?? 0) - (a.messages ?? 0) ||
      a.stream.localeCompare(b.stream),
  );
}

/** A replica's node, and how far it is behind. */
export function describeReplica({ node, lag, voter }: BufferGroup["replicas"][number]): string {
  if (lag == null) return strings.replicaDown(node);
  const progress = lag === 0 ? strings.replicaInSync(node) : strings.replicaBehind(node, lag);
  return voter ? progress : strings.replicaLearner(progress);
}
