/** Strings for the keyboard shortcuts dialog. */
export const keysText = {
  title: "Keyboard shortcuts",
  keys: [
    { keys: ["Ctrl", "K"], does: "Search pages, workflows, sources and sinks (⌘ K on a Mac)" },
    { keys: ["?"], does: "Show keyboard shortcuts" },
    { keys: ["Tab"], does: "Move focus forward (Shift+Tab: back)" },
    { keys: ["Enter"], does: "Activate the focused item" },
    { keys: ["Esc"], does: "Close the dialog or panel" },
    { keys: ["N"], does: "Create a workflow (on the Workflows page)" },
  ],
  pictureTitle: "Workflow graph",
  pictureKeys: [
    { keys: ["←", "→"], does: "Move along edges" },
    { keys: ["↑", "↓"], does: "Move to the step above or below" },
    { keys: ["E"], does: "Move to the step's outgoing edge" },
    { keys: ["F"], does: "Find a step" },
    {
      keys: ["M"],
      does: "Toggle the minimap for large graphs (editor only)",
    },
    { keys: ["Enter"], does: "Open the selection" },
    { keys: ["+"], does: "Add a step after the selected step or on the selected edge" },
    { keys: ["C"], does: "Connect the selected step to another step" },
    { keys: ["Delete"], does: "Delete the selection" },
    {
      keys: ["N"],
      does: "Add a note (arrow keys move a focused note, Shift+arrow keys resize it)",
    },
    { keys: ["/"], does: "Search the step palette" },
    { keys: ["Ctrl", "Z"], does: "Undo (Ctrl+Y: redo)" },
    { keys: ["Ctrl", "C"], does: "Copy as JSON (Ctrl+X: cut, Ctrl+V: paste)" },
    { keys: ["Ctrl", "A"], does: "Select all steps" },
    { keys: ["Ctrl", "S"], does: "Save the draft now (drafts also save automatically)" },
    { keys: ["Ctrl", "Enter"], does: "Publish" },
  ],
} as const;
