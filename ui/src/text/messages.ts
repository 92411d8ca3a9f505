import { plural } from "../format/numbers";

/** Words of the messages that a workflow has had. */
export const messagesText = {
  title: "Messages",
  contains: "With this text in id, key or payload",
  anyTime: "Any time",
  none: "No message fits",
  noneKept: "Messages are let go of once every sink has them",
  noneKeptHint:
    "To look at them here and to send them again, let the workflow keep what is delivered for a while: in its settings, under “keep”.",
  settings: "Open the settings",
  since: "This node has messages since",
  column: { at: "Came in", id: "Id", key: "Key", payload: "Payload", state: "Where it is" },
  open: (id: string) => `Open ${id}`,
  delivered: "every sink has passed it",
  waits: (sinks: string) => `waits for ${sinks}`,
  older: "Show older ones",
  again: {
    open: "Send these again",
    title: "Send messages again",
    which: "Which",
    listed: "Those listed",
    whole: "Older ones too",
    what: (messages: number, contains: string | undefined) =>
      contains === undefined
        ? `${plural(messages, "message")} will go through the workflow as it is today.`
        : `Of ${plural(messages, "message")}, those with “${contains}” will go through the workflow as it is today.`,
    sinks: "To these sinks",
    twice: "A sink that has them gets them a second time, as new messages.",
    send: "Send",
    stop: "Stop",
    goOn: "Send the rest",
    sent: (messages: number) => `${plural(messages, "message")} sent again.`,
    left: "The rest was not sent.",
    unsure: "Whether the next thousand were sent is not known; the rest was not.",
    moved: "Another node has the workflow, and these messages are not among its own.",
  },
} as const;
