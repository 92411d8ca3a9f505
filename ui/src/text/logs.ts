/** Strings for the logs page. */
export const logs = {
  title: "Node logs",
  filter: "Filter",
  level: "Level",
  atLeast: {
    debug: "All",
    info: "Info and above",
    warn: "Warn and above",
    error: "Error",
  },
  workflow: "Workflow",
  any: "All",
  text: "Text",
  pause: "Pause",
  resume: "Resume live tail",
  showNew: (n: string) => `Show ${n} new`,
  following: "Live tail",
  paused: "Paused",
  missed: (n: string) => `Skipped ${n} lines because they were logged faster than they could be streamed.`,
  reload: "Reload",
  disconnected: (age: string) =>
    `Disconnected for ${age}. Missed lines are loaded when the node responds again.`,
  restarted: "The node restarted. Earlier lines are no longer available here.",
  lines: (n: string) => `${n} lines`,
  count: (shown: string, total: string, isFiltered: boolean) =>
    isFiltered ? `${shown} of ${total} lines` : `${total} lines`,
  around: "Logs around",
  noneRetained: "No logs retained for this minute",
  noneRetainedHint:
    "A node keeps only recent lines, and only until it restarts. Check the host's system log for older ones.",
  none: "No logs yet",
  noMatches: "No matching log lines",
  emptyHint: "New lines appear here as they are logged.",
  searchHint: "Text search covers the lines loaded on this page: the latest 1,000 plus any received since.",
  filterByWorkflow: (workflow: string) => `Filter by workflow ${workflow}`,
  copy: "Copy line as JSON",
};
