import { grouped, plural } from "../format/numbers";

/** Names one table, or all of them. */
const subject = (table: string | undefined) => table ?? "all tables";

/** Strings for a workflow's tables and their verification. */
export const tablesText = {
  title: "Tables",
  search: "Search by table name",
  onlyDiverged: (count: number) => `Only diverged (${grouped(count)})`,
  showDiverged: (count: number) => `View ${plural(count, "diverged table")}`,
  emptyTitle: "No tables yet",
  emptyHint: "Tables appear here once the workflow has connected to its source database or read its file.",
  noMatches: "No matching tables",
  stored: "No node answered for the workflow. This is its last stored status.",
  columns: {
    table: "Table",
    state: "State",
    rows: "Rows copied",
    changes: "Changes this run",
    lag: "Lag",
    schemaChange: "Last schema change",
    verification: "Last verification",
    actions: "Actions",
  },
  states: {
    diverged: "Diverged",
    unverified: "Unverified",
    paused: "Paused",
    notCaptured: "Not captured",
    repairing: "Repairing",
    pending: "Snapshot pending",
    snapshotting: "Snapshotting",
    streaming: "Streaming",
    copied: "Copied",
  },
  rowsOf: (copied: number, estimate: number) => `${grouped(copied)} of about ${grouped(estimate)}`,
  about: (estimate: number) => `about ${grouped(estimate)} at the source`,
  progress: (percent: number, left: string | undefined) =>
    left ? `${percent}%, ${left} left` : `${percent}%`,
  progressOf: (table: string) => `Snapshot progress of ${table}`,
  noLag: "none",
  never: "never",
  verdict: (outcome: string, differences: number) =>
    outcome === "different" ? plural(differences, "difference") : outcome,
  reasons: {
    found: (sink: string | null | undefined) => (sink ? `Found in “${sink}”` : "Found"),
    notLoaded: "some rows of the file were not loaded",
    openSource: "Open source settings",
    notRunning: "This can be fixed while the workflow runs.",
  },
  deadLetters: (count: number) => `View ${plural(count, "dead letter")}`,
  actionsFor: (table: string) => `Actions for ${table}`,
  actions: {
    verify: {
      label: "Verify",
      title: (table: string | undefined) => `Verify ${subject(table)}?`,
      effect:
        "The source and each copy are read in full and compared while changes keep streaming. Nothing is written.",
      done: "Verification started",
    },
    repair: {
      label: "Repair",
      title: (table: string | undefined) => `Repair ${subject(table)}?`,

      done: "Repair started",
    },
    snapshot: {
      label: "Re-snapshot",
      title: (table: string | undefined) => `Re-snapshot ${subject(table)}?`,

      done: "Re-snapshot started",
    },
    markRepaired: {
      label: "Mark as repaired",
      title: (table: string | undefined) => `Mark ${subject(table)} as repaired?`,
      effect:
        "Use this if you have corrected the copy yourself. Nothing is checked. The table stays diverged while it has open dead letters or the source cannot follow it.",
      done: "Marked as repaired",
    },
  },
  verifyAll: "Verify all",
  repairAll: "Repair all",
  verification: {
    title: "Verification",
    none: "The copies have not been verified yet.",
    cancel: "Cancel verification",
    progress: "Verification progress",
    headlines: {
      running: "Verifying",
      cancelled: "Canceled",
      failed: "Failed",
      equal: "The verified copies are equal",
      different: "The copies differ",
      inconclusive: "Inconclusive: not everything could be compared",
    },
    counts: (tablesDone: number, tables: number, rows: number, differences: number, repaired: number) =>
      [
        `${grouped(tablesDone)} of ${plural(tables, "table")}`,
        plural(rows, "row"),
        plural(differences, "difference"),
        ...(repaired > 0 ? [`${grouped(repaired)} repaired`] : []),
      ].join(" · "),
    started: (by: string) => (by === "schedule" ? "Started on schedule" : `Started by ${by}`),
    results: "Verification results",
    columns: {
      table: "Table",
      sink: "Sink",
      outcome: "Result",
      rows: "Rows",
      changed: "Changed",
      missing: "Missing",
      extra: "Extra",
      repaired: "Repaired",
    },
    outcomes: {
      pending: "Pending",
      running: "Running",
      equal: "Equal",
      different: "Different",
      inconclusive: "Inconclusive",
      skipped: "Skipped",
    },
    unchecked: (column: string, reason: string) => `Column \`${column}\` was not compared: ${reason}`,
    showRows: (table: string) => `Show the rows that differ in ${table}`,
    hideRows: (table: string) => `Hide the rows that differ in ${table}`,
    rowsHidden: "The rows that differ contain data and require the Editor role.",
    rowsListed: (listed: number, all: number) =>
      `The first ${grouped(listed)} of ${grouped(all)} are listed.`,
  },
  differences: {
    label: (table: string) => `Rows that differ in ${table}`,
    columns: { key: "Key", kind: "Difference", columns: "Columns" },
    kinds: { changed: "Values differ", missing: "Missing in the copy", extra: "Only in the copy" },
    expected: "expected",
    actual: "found",
    absent: "nothing",
  },
  schedule: {
    none: "No schedule.",
    summary: (cron: string, zone: string, repair: boolean) =>
      `${repair ? "Verified and repaired" : "Verified"} on the schedule \`${cron}\` (${zone}).`,
    edit: "Edit schedule",
    title: "Verification schedule",
    cron: "Schedule",
    cronHint: "A cron expression, such as 0 3 * * * for 03:00 every day. Leave it empty for no schedule.",
    zone: "Time zone",
    zoneHint: "An IANA name, such as Europe/Berlin",
    repair: "Repair the rows that differ",
    effect: "Saving publishes a new version of the workflow.",
    save: "Save",
    saved: "Schedule saved",
    versionMessage: "Change the verification schedule",
  },
} as const;
