import { plural } from "../format/numbers";

/** Words of what can be done to a sink. */
export const handsText = {
  more: (sink: string) => `What to do with ${sink}`,
  pause: "Pause",
  resume: "Resume",
  try: "Try now",
  skip: "Skip to the newest …",
  done: {
    pause: (sink: string) => `${sink} is paused. What comes for it waits.`,
    resume: (sink: string) => `${sink} goes on.`,
    try: (sink: string) => `${sink} is being tried.`,
  },
  skipTitle: (sink: string, messages: number) => `Let ${sink} skip ${plural(messages, "message")}?`,
  skipText: (sink: string) =>
    `${sink} never gets what waits for it now: no dead letter is made of it, and it cannot be replayed unless the workflow keeps it. Other sinks get it as usual.`,
  skipDone: (sink: string) => `${sink} goes on with the newest.`,
  submit: "Skip them",
  paused: "paused by somebody; what comes for it waits",
} as const;
