import type { Schemas } from "../../api/client";
import { dashboardText } from "../../text/dashboard";

export type Cluster = Schemas["Cluster"];

/** So long a node that is heard may have been silent; the node counts on no longer either. */
const HEARD_MS = 1_500;

/** Whether a voter counts towards the quorum. */
export const isHeard = ({ heard_ms_ago: ago }: Cluster["members"][number]) => ago != null && ago < HEARD_MS;

export interface Quorum {
  /** Whether somebody should look. */
  readonly alarming: boolean;
  readonly sentence: string;
}

/** Says how many nodes may still be lost, as far as the API says it. */
export function quorum({ members, survives, leader, writable }: Cluster): Quorum {
  const words = dashboardText.cluster;
  const voters = members.filter((member) => member.voter);
  if (voters.length === 0) {
    // Nodes on a database elect nobody; how many of them may be lost is the database's affair.
    const shared = words.shared(members.length);
    return { alarming: !writable, sentence: writable ? shared : `${shared}. ${words.readOnly}` };
  }
  const silent = voters.filter((voter) => !isHeard(voter));
  const heard = voters.length - silent.length;
  const parts =
    voters.length === 1 && members.length === 1
      ? [words.single]
      : [
          words.of(heard, voters.length),
          !writable && heard * 2 <= voters.length ? words.quorumLost : words.survives(survives),
          leader == null ? words.noLeader : words.leader(leader),
        ];
  // Which one is away comes first: that is where somebody has to look.
  const away = silent.length === 0 ? "" : `${words.silent(silent.map(({ name }) => name))} `;
  const sentence = `${away}${parts.join(", ")}`;
  return {
    alarming: !writable || silent.length > 0,
    sentence: writable ? sentence : `${sentence}. ${words.readOnly}`,
  };
}
