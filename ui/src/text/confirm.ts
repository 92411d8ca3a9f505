/** Strings for dialogs that confirm destructive actions. */
export const confirmText = {
  prompt: (name: string) => `Type ${name} to confirm`,
  mismatch: "The name does not match.",
};
