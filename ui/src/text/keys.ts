/** Strings for the keyboard shortcuts dialog. */
export const keysText = {
  title: "Keyboard shortcuts",
  keys: [
    { keys: ["Ctrl", "K"], description: "Search pages, workflows, sources and sinks (⌘ K on a Mac)" },
    { keys: ["?"], description: "Show keyboard shortcuts" },
    { keys: ["Tab"], description: "Move focus forward (Shift+Tab: back)" },
    { keys: ["Enter"], description: "Activate the focused item" },
    { keys: ["Esc"], description: "Close the dialog or panel" },
    { keys: ["N"], description: "Create a workflow (on the Workflows page)" },
  ],
  graphTitle: "Workflow graph",
  graphKeys: [
    { keys: ["←", "→"], description: "Move along edges" },
    { keys: ["↑", "↓"], description: "Move to the step above or below" },
    { keys: ["E"], description: "Move to the step's outgoing edge" },
    { keys: ["F"], description: "Find a step" },
    {
      keys: ["M"],
      description: "Toggle the minimap for large graphs (editor only)",
    },
    { keys: ["Enter"], description: "Open the selection" },
    { keys: ["+"], description: "Add a step after the selected step or on the selected edge" },
    { keys: ["C"], description: "Connect the selected step to another step" },
    { keys: ["Delete"], description: "Delete the selection" },
    {
      keys: ["N"],
      description: "Add a note (arrow keys move a focused note, Shift+arrow keys resize it)",
    },
    { keys: ["/"], description: "Search the step palette" },
    { keys: ["Ctrl", "Z"], description: "Undo (Ctrl+Y: redo)" },
    { keys: ["Ctrl", "C"], description: "Copy as JSON (Ctrl+X: cut, Ctrl+V: paste)" },
    { keys: ["Ctrl", "A"], description: "Select all steps" },
    { keys: ["Ctrl", "S"], description: "Save the draft now (drafts also save automatically)" },
    { keys: ["Ctrl", "Enter"], description: "Publish" },
  ],
} as const;
