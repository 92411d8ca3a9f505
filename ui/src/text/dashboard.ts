import { plural } from "../format/numbers";

/** Strings for the dashboard. */
export const dashboardText = {
  columns: {
    workflow: "Workflow",
    status: "Status",
    in: "In",
    out: "Out",
    backlog: "Backlog",
    deadLetters: "Dead letters",
  },
  overall: {
    health: {
      running: "is running",
      idle: "is idle",
      degraded: "is degraded",
      behind: "is behind",
      waiting: "is waiting",
      retrying: "is retrying",
      diverged: "needs repair",
      stalled: "is stalled",
      failed: "has failed",
      blocked: "is blocked",
      stopped: "is stopped",
      starting: "is starting",
      completed: "has completed",
      unknown: "is not reporting",
    },
    others: (others: number) =>
      `${plural(others, "more workflow")} ${others === 1 ? "needs" : "need"} attention.`,
    healthy: (rate: string | undefined, waiting: string, oldest: string) =>
      `${rate === undefined ? "" : `${rate} incoming, `}${waiting} pending${oldest}.`,
    oldest: (age: string) => ` (oldest ${age})`,
  },
  keyMetrics: {
    title: "Key metrics",
    in: "Messages in",
    out: (rate: string) => `${rate} out`,
    backlog: "Backlog",
    oldest: (age: string) => `oldest ${age}`,
    backlogHint: "at the slowest sinks",
    deadLetters: "Open dead letters",
    viewDeadLetters: "View dead letters",
    disk: "Lowest free disk space",
    diskTotal: (total: string, node: string) => `of ${total} on ${node}`,
  },
  attention: "Needs attention",
  healthy: "Healthy",
  notRunning: "Not running",
  summary: (problems: number, all: number) =>
    problems === 0
      ? `${all === 1 ? "1 workflow is" : `All ${plural(all, "workflow")} are`} healthy.`
      : `${problems} of ${plural(all, "workflow")} ${problems === 1 ? "needs" : "need"} attention.`,
  more: (hidden: string) => `View ${hidden} more in Workflows`,

  deadLetters: (amount: string) => `${amount} open`,
  empty: {
    noun: "workflow",
    hint: "A workflow reads messages from a source, buffers them on disk and delivers them to sinks.",
    action: "Create your first workflow",
    denied: "Ask a user with the Editor role to create one.",
  },
  cluster: {
    label: "Cluster",
    reachable: (reachable: number, all: number) => `${reachable} of ${plural(all, "node")}`,
    faultTolerance: (more: number) =>
      more === 0 ? "no fault tolerance" : `tolerates ${more} more ${more === 1 ? "failure" : "failures"}`,
    quorumLost: "quorum lost",
    single: "1 node, no failover",
    shared: (nodes: number) => `${plural(nodes, "node")} sharing a database`,
    leader: (name: string) => `leader ${name}`,
    noLeader: "no known leader",
    unreachable: (names: readonly string[]) =>
      `${names.join(", ")} ${names.length === 1 ? "is" : "are"} unreachable.`,
    readOnly:
      "A majority of nodes is unreachable. Workflows stop within seconds, and nothing can be changed.",
  },
  orphaned: {
    title: (streams: number) => plural(streams, "orphaned backlog"),
    stream: (workflow: string, node: string, messages: string) =>
      `${workflow} on ${node}: ${messages} waiting`,
    hint: "These messages are left from an earlier run. The node that holds them delivers them once it and the sink are up.",
    more: "View cluster",
  },
  disks: {
    title: (disks: number) =>
      disks === 1 ? "A disk is nearly full" : `${plural(disks, "disk")} are nearly full`,
    disk: (node: string, free: string, total: string) => `${node}: ${free} free of ${total}`,
    hint: "When its disk is full, a node rejects new messages but keeps delivering its backlog. Free up disk space, or fix the sink with the largest backlog.",
    more: "View backlogs",
  },
} as const;
