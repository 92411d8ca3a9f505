import { plural } from "../format/numbers";

/** Words of the dashboard. */
export const dashboardText = {
  figures: {
    workflow: "Workflow",
    says: "What it does",
    in: "in",
    out: "out",
    waiting: "waiting",
    dead: "dead letters",
  },
  sentence: {
    is: {
      running: "runs",
      idle: "is idle",
      waiting: "waits",
      retrying: "tries again",
      stalled: "stands still",
      failed: "has failed",
      blocked: "is held up",
      stopped: "is stopped",
      starting: "is starting",
      completed: "is at its end",
      unknown: "is not heard of",
    },
    others: (others: number) =>
      `${plural(others, "more workflow")} ${others === 1 ? "needs" : "need"} a person.`,
    well: (rate: string | undefined, waiting: string, oldest: string) =>
      `${rate === undefined ? "" : `${rate} come in, `}${waiting} wait${oldest}, none is lost.`,
    oldest: (age: string) => `, the oldest for ${age}`,
  },
  numbers: {
    title: "Figures",
    in: "Messages in",
    out: (rate: string) => `${rate} out`,
    waiting: "Waiting",
    oldest: (age: string) => `the oldest for ${age}`,
    nothingOld: "for the slowest sinks",
    dead: "Open dead letters",
    look: "Look at them",
    disk: "Free on the fullest disk",
    of: (total: string, node: string) => `of ${total} on ${node}`,
  },
  attention: "Needs a person",
  inOrder: "In order",
  notRunning: "Not running",
  summary: (problems: number, all: number) =>
    problems === 0
      ? `${all === 1 ? "The one workflow is" : `All ${plural(all, "workflow")} are`} in order.`
      : `${problems} of ${plural(all, "workflow")} ${problems === 1 ? "needs" : "need"} a person.`,
  more: (hidden: string) => `${hidden} more in the list of workflows`,
  lagging: (sinks: string) => `${sinks}: catching up from the log`,
  deadLetters: (amount: string) => `${amount} open`,
  empty: {
    what: "workflow",
    hint: "A workflow takes messages from a source, keeps them on disk, and delivers them to its sinks.",
    action: "Make the first workflow",
    denied: "Somebody with the role Editor makes the first one.",
  },
  cluster: {
    label: "Cluster",
    of: (heard: number, all: number) => `${heard} of ${plural(all, "node")}`,
    survives: (more: number) =>
      more === 0 ? "survives no loss" : `survives ${more} more ${more === 1 ? "loss" : "losses"}`,
    quorumLost: "quorum lost",
    single: "1 node, no other to take over",
    shared: (nodes: number) => `${plural(nodes, "node")} on one database`,
    leader: (name: string) => `led by ${name}`,
    noLeader: "no leader is known",
    silent: (names: readonly string[]) =>
      `${names.join(", ")} ${names.length === 1 ? "does" : "do"} not answer.`,
    readOnly:
      "Nothing can be changed now: a majority of the nodes does not answer. Workflows stop when their leases expire.",
  },
  stranded: {
    title: (streams: number) => `${plural(streams, "backlog")} cannot be delivered from where they are`,
    stream: (workflow: string, node: string, messages: string) =>
      `${workflow} on ${node}: ${messages} waiting`,
    hint: "Their node is away or was overtaken. They are delivered when it comes back.",
    more: "Look at the cluster",
  },
  disks: {
    title: (disks: number) =>
      disks === 1 ? "A disk is nearly full" : `${plural(disks, "disk")} are nearly full`,
    disk: (node: string, free: string, total: string) => `${node}: ${free} free of ${total}`,
    hint: "A node whose disk is full takes no new messages until there is room; what it holds is still delivered. Make room there, or mend the sink for which most waits.",
    more: "See what waits on disks",
  },
} as const;

/** Words of the command bar and the help. */
export const commandText = {
  keys: "Ctrl K",
  open: "Search",
  placeholder: "Search pages, workflows, sources, sinks",
  nothing: "Nothing matches",
  groups: { pages: "Pages", workflows: "Workflows", sources: "Sources", sinks: "Sinks" },
  help: "Keyboard help",
} as const;
