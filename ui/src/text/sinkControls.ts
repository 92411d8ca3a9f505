import { plural } from "../format/numbers";

/** Strings for sink controls. */
export const sinkControlsText = {
  more: (sink: string) => `Actions for ${sink}`,
  pause: "Pause",
  resume: "Resume",
  try: "Retry now",
  skip: "Skip to latest…",
  done: {
    pause: (sink: string) => `Paused ${sink}. Its messages are buffered.`,
    resume: (sink: string) => `Resumed ${sink}.`,
    try: (sink: string) => `Retrying ${sink}.`,
  },
  skipTitle: (sink: string, messages: number) => `Skip ${plural(messages, "message")} for ${sink}?`,

  skipDone: (sink: string) => `${sink} skipped to the latest message.`,
  submit: "Skip messages",
  deadLetter: "Dead-letter the blocking message…",
  deadLetterTitle: (sink: string) => `Dead-letter the message that blocks ${sink}?`,
  deadLetterText:
    "Only the failing message goes to the dead-letter queue, and the later ones are delivered. If you replay it, it arrives out of order.",
  deadLetterSubmit: "Dead-letter message",
  deadLetterDone: (sink: string) => `Sending the message that blocks ${sink} to the dead-letter queue.`,
  paused: "paused by a user; messages are buffered",
} as const;
