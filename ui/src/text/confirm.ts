/** Strings for dialogs that confirm destructive actions. */
export const confirmText = {
  prompt: (name: string) => `Type ${name} to confirm`,
  applyToBacklog: "Apply the new steps to the backlog",
  mismatch: "The name does not match.",
};
