import { plural } from "../format/numbers";

/** Strings for the actions that end a failure. */
export const remediesText = {
  actions: {
    snapshot: { label: "Take a new snapshot", title: "Copy all tables again?" },
    accept_gap: { label: "Accept the gap", title: "Go on without the missing changes?" },
    heal: { label: "Heal the target", title: "Deliver the lost messages again?" },
    accept_loss: { label: "Accept the loss", title: "Go on without the lost messages?" },
    unblock: { label: "Dead-letter the blocking message", title: "Dead-letter the blocking message?" },
  },
  button: (label: string) => `${label}…`,
  done: "Requested. The status follows within seconds.",
  sink: (name: string) => `Sink ${name}:`,
  loss: (messages: number | null | undefined) =>
    `its target went back in time and lost ${messages == null ? "messages" : plural(messages, "message")}.`,
  lossStates: {
    waiting: "The sink waits for your decision.",
    healing: "They are being delivered again.",
    healed: "They were delivered again.",
    accepted: "A user has accepted that.",
    marked: "They were not delivered again.",
  },
} as const;
