import { plural } from "../format/numbers";

/** Strings for dialogs that confirm destructive actions. */
export const confirmText = {
  prompt: (name: string) => `Type ${name} to confirm`,
  applyToBacklog: "Apply the new steps to the backlog",
  removedSink: (id: string, messages: number) =>
    `“${id}” is removed, with a backlog of ${plural(messages, "message")}`,
  handOver: (id: string) => `Hand the backlog to “${id}”`,
  discard: "Discard the backlog",
  refused: (reason: string) => `Not possible yet: ${reason}.`,
  unchecked: "The version cannot be checked against the backlog now.",
  mismatch: "The name does not match.",
};
