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
  paused: "paused by a user; messages are buffered",
} as const;
