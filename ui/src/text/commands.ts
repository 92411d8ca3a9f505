/** Strings for the command palette and help. */
export const commandText = {
  shortcut: "Ctrl K",
  open: "Search",
  placeholder: "Search pages, workflows, sources, sinks",
  noResults: "No results",
  groups: { pages: "Pages", workflows: "Workflows", sources: "Sources", sinks: "Sinks" },
  help: "Keyboard shortcuts",
} as const;
