import type { Schemas } from "../../api/client";
import { dashboardText } from "../../text/dashboard";

export type Cluster = Schemas["Cluster"];

/** How long a member of a release before 0.6.0, which reports no states, counts as reachable. */
const REACHABLE_MS = 1_500;

/** The state that the server reports for a member. */
export function stateOf(cluster: Cluster, { id, heard_ms_ago: ago }: Cluster["members"][number]) {
  const isHeard = ago != null && ago < REACHABLE_MS;
  return cluster.nodes?.find((node) => node.id === id)?.state ?? (isHeard ? "online" : "unreachable");
}

export interface Quorum {
  /** Whether the cluster needs attention. */
  readonly needsAttention: boolean;
  readonly sentence: string;
}

/** Describes the cluster's fault tolerance as reported by the API. */
export function summarizeQuorum(cluster: Cluster): Quorum {
  const { members, survives, leader, writable, limited_by: limit } = cluster;
  const strings = dashboardText.cluster;
  const voters = members.filter((member) => member.voter);
  if (voters.length === 0) {
    // With an external database there is no election, and fault tolerance depends on the database.
    const shared = strings.shared(members.length);
    return { needsAttention: !writable, sentence: writable ? shared : `${shared}. ${strings.readOnly}` };
  }
  const unreachable = voters.filter((voter) => stateOf(cluster, voter) === "unreachable");
  const reachable = voters.length - unreachable.length;
  const parts =
    voters.length === 1 && members.length === 1
      ? [strings.single]
      : [
          strings.reachable(reachable, voters.length),
          !writable && reachable * 2 <= voters.length ? strings.quorumLost : strings.faultTolerance(survives),
          leader == null ? strings.noLeader : strings.leader(leader),
        ];
  // Name the unreachable nodes first, since that is where to investigate.
  const unreachableText =
    unreachable.length === 0 ? "" : `${strings.unreachable(unreachable.map(({ name }) => name))} `;
  const sentence = `${unreachableText}${parts.join(", ")}`;
  return {
    needsAttention: !writable || unreachable.length > 0 || (survives === 0 && limit != null),
    sentence: writable ? sentence : `${sentence}. ${strings.readOnly}`,
  };
}
