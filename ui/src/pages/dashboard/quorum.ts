import type { Schemas } from "../../api/client";
import { dashboardText } from "../../text/dashboard";

export type Cluster = Schemas["Cluster"];

/** Maximum time since last contact for a node to count as reachable. Matches the server's limit. */
const REACHABLE_MS = 1_500;

/** Whether a voter counts toward the quorum. */
export const isReachable = ({ heard_ms_ago: ago }: Cluster["members"][number]) =>
  ago != null && ago < REACHABLE_MS;

export interface Quorum {
  /** Whether the cluster needs attention. */
  readonly needsAttention: boolean;
  readonly sentence: string;
}

/** Describes the cluster's fault tolerance as reported by the API. */
export function summarizeQuorum({ members, survives, leader, writable, limited_by: limit }: Cluster): Quorum {
  const strings = dashboardText.cluster;
  const voters = members.filter((member) => member.voter);
  if (voters.length === 0) {
    // With an external database there is no election, and fault tolerance depends on the database.
    const shared = strings.shared(members.length);
    return { needsAttention: !writable, sentence: writable ? shared : `${shared}. ${strings.readOnly}` };
  }
  const unreachable = voters.filter((voter) => !isReachable(voter));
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
