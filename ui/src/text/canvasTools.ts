/** Strings for sticky notes on the editor canvas. */
export const noteText = {
  title: "Notes",
  add: "Add note",
  /** Labels a note with its first line. */
  label: (text: string) => (text === "" ? "Empty note" : `Note: ${text}`),
  keyboardHint: "Arrow keys move the note, Shift+arrow keys resize it, and Delete removes it.",
  text: "Note text",
  placeholder: "Write a note",
  remove: "Remove note",
  resize: "Note width",
  colors: { yellow: "Yellow", blue: "Blue", green: "Green", pink: "Pink", gray: "Gray" },
  copied: "Note copied",
  pasted: "Note pasted",
} as const;

/** Strings for the minimap. */
export const minimapText = {
  toggle: "Minimap",
  label: "Graph minimap. Click to navigate.",
} as const;

/** Strings for the sample message's field list. */
export const fieldText = {
  title: "Message fields. Click one to insert it.",
} as const;
