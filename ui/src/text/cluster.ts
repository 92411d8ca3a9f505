import type { UnreplicatedData } from "../api/cluster";
import { grouped } from "../format/numbers";

const UNITS = [
  ["backlog", "undelivered message", "undelivered messages"],
  ["dead_letters", "dead letter", "dead letters"],
  ["parked", "parked message", "parked messages"],
  ["retained", "retained message", "retained messages"],
  ["receipts", "queue receipt", "queue receipts"],
  ["operators", "operator's state", "operators' state"],
] as const;

/** Strings for the cluster page. */
export const cluster = {
  title: "Cluster",
  historyFor: "History for",
  allNodes: "All nodes",
  unresponsive: (age: string) => `The node is not responding. This data is ${age} old. Retrying…`,
  faultTolerance: (n: number, voters: number) =>
    n === 0
      ? `No fault tolerance: if another of the ${grouped(voters)} voters fails, all workflows stop and nothing can be changed until it recovers.`
      : `Tolerates ${grouped(n)} more ${n === 1 ? "failure" : "failures"} among ${grouped(voters)} voters.`,
  limitedTolerance: (n: number, reason: string) =>
    `${n === 0 ? "No fault tolerance" : `Tolerates ${grouped(n)} more ${n === 1 ? "failure" : "failures"}`}: ${reason.replaceAll("`", "")}.`,
  cutLink: (nodes: readonly string[]) =>
    `${nodes.join(" and ")} cannot reach each other directly. Check the network between them.`,
  unreplicated: (shown: readonly string[], more: number) =>
    `Acknowledged messages are on only one disk for ${shown.join(", ")}${more > 0 ? ` and ${grouped(more)} more` : ""}. Replicating them takes the cluster buffer and more than one voter that runs workflows.`,
  quorumLost: (reachable: number, voters: number) =>
    `Quorum lost: this node reaches ${grouped(reachable)} of ${grouped(voters)} voters, but needs ${grouped(Math.floor(voters / 2) + 1)}. Start the missing voters or restore network connectivity.`,
  singleVoter: "No fault tolerance: there is only one voter, and no workflow runs while it is down.",
  externalStore: "The metadata store is an external database, so fault tolerance depends on that database.",
  readOnly: "The cluster has lost its quorum",
  readOnlyHint:
    "Too few voters are reachable. Workflows stop within seconds, and nothing can be changed. This data may be stale.",
  leader: (name: string | null | undefined) => (name == null ? "No known leader." : `Leader: ${name}.`),
  term: (term: number) => `Term ${grouped(term)}.`,
  reportedBy: (node: string) => `As reported by ${node}.`,
  nodes: "Nodes",
  name: "Node",
  thisNode: "this node",
  role: "Role",
  voter: "voter",
  nonVoter: "non-voter",
  lastContact: "Last contact",
  address: "Address",
  version: "Version",
  disk: "Disk",
  freeSpace: (free: string, total: string) => `${free} free of ${total}`,
  nearlyFull: "nearly full",
  actions: "Actions",
  noNodes: "No nodes",
  makeLeader: "Make leader",
  makeLeaderTitle: (name: string) => `Make ${name} the leader?`,
  makeLeaderEffect: (from: string | null | undefined) =>
    `${from == null ? "The current leader" : from} transfers leadership. Changes are briefly unavailable; workflows keep running.`,
  makeLeaderDone: (name: string) => `Leadership transfer to ${name} requested`,
  remove: "Remove",
  removeTitle: (name: string) => `Remove ${name} from the cluster?`,
  removeEffect: (role: string, voter: boolean) =>
    `This ${role} (${voter ? "voter" : "non-voter"}) will leave the cluster. Data on its disk is not deleted.`,
  removeLoses:
    "Only this node has the following. A workflow that moves to the cluster buffer takes it along.",
  removeForce: "Remove it although this data is lost",
  unreplicatedData: (data: UnreplicatedData) =>
    `${data.workflow} on ${data.node}: ${UNITS.flatMap(([field, one, many]) => {
      const count = data[field];
      return count === 0 ? [] : `${grouped(count)} ${count === 1 ? one : many}`;
    }).join(", ")}`,
  removeFaultTolerance: (n: number) =>
    `The cluster currently tolerates ${grouped(n)} more ${n === 1 ? "failure" : "failures"}.`,
  removeDone: (name: string) => `Removed ${name}`,
  workers: "Workers",
  worker: "Worker",
  state: "State",
  nodeState: {
    online: "online",
    draining: "draining",
    unreachable: "unreachable",
    not_started: "not started",
  },
  host: "Host",
  lastSeen: "Last seen",
  workflowCount: "Workflows",
  noWorkers: "No workers",
  noWorkersHint: "A worker registers itself when it starts. You can also register one in advance.",
  drain: "Drain",
  resume: "Resume",
  drainDone: (name: string) => `Draining ${name}`,
  resumeDone: (name: string) => `${name} is accepting workflows again`,
  bufferGroups: "Buffer groups",
  bufferGroupsHint:
    "The cluster buffer is partitioned into Raft groups. The leader of each group runs its workflows.",
  bufferGroup: "Group",
  groupName: (group: number) => `Group ${group}`,
  groupState: {
    healthy: "healthy",
    under_replicated: "under-replicated",
    no_leader: "no leader",
    no_quorum: "no quorum",
    conflict: "conflict",
  },
  secretMismatch: (one: string, other: string) =>
    `${one} and ${other} have different cluster secrets. Correct the wrong one, and restart its node.`,
  clockSkew: (node: string, skewMs: number) =>
    `The clock of ${node} is ${(Math.abs(skewMs) / 1000).toFixed(1)} s ${skewMs > 0 ? "ahead of" : "behind"} the others.`,
  conflict: (node: string, group: number | null | undefined) =>
    `${node} holds writes that ${group == null ? "the metadata store" : `buffer group ${group}`} has lost. ` +
    "Run hermod cluster status there to see how to resolve this.",
  slowDisk: (node: string, syncMs: number) =>
    `The disk of ${node} is slow: a sync takes ${(syncMs / 1000).toFixed(1)} s.`,
  groupLeader: "Leader",
  replicas: "Replicas",
  replicaDown: (node: string) => `${node}: down`,
  replicaInSync: (node: string) => `${node}: in sync`,
  replicaBehind: (node: string, entries: number) =>
    `${node}: ${grouped(entries)} ${entries === 1 ? "entry" : "entries"} behind`,
  replicaLearner: (replica: string) => `${replica}, not voting yet`,
  moreWorkflows: (n: number) => `and ${grouped(n)} more`,
  leases: "Leases",
  workflow: "Workflow",
  owner: "Node",
  noOwner: "unassigned",
  epoch: "Epoch",
  expires: "Expires",
  noLeases: "No leases",
  page: (page: number, total: number) => `Page ${grouped(page)} of ${grouped(total)}`,
  previousPage: "Previous",
  nextPage: "Next",
  backlogs: "Backlogs",
  backlogsHint:
    "A stream is orphaned when its node is down or has been fenced. No data is lost as long as the disk is intact and the node comes back.",
  noBacklogs: "No backlogs",
  noBacklogsHint: "Backlogs that are stored on only one node are listed here.",
  stream: "Stream",
  messages: "Messages",
  reported: "Reported",
  inUse: "in use",
  stranded: "orphaned",
  barred: "declared lost",
  orphanedSummary: (streams: number, messages: string) =>
    `${grouped(streams)} orphaned ${streams === 1 ? "stream" : "streams"} with ${messages} messages, as last reported.`,
  declareLost: "Declare lost",
  declareLostTitle: (workflow: string) => `Declare this ${workflow} stream lost?`,
  declareLostEffect: (messages: string, node: string) =>
    `${messages} messages on ${node} will not be delivered, even if the node comes back, unless you run hermod backlog release on it.`,
  declareLostUnknownSize: (node: string) =>
    `The backlog on ${node} will not be delivered, even if the node comes back, unless you run hermod backlog release on it. Its size is unknown.`,
  declareLostDone: (workflow: string) => `Declared a ${workflow} stream lost`,
  reason: "Reason",
  reasonHint: "Recorded in the audit log.",
  reasonMissing: "Enter a reason.",
};
