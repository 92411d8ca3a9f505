import { plural } from "../format/numbers";

/** Strings for a workflow's retained messages. */
export const messagesText = {
  title: "Messages",
  contains: "Search ID, key or payload",
  anyTime: "Any time",
  none: "No matching messages",
  noneKept: "Delivered messages are not retained",
  noneKeptHint:
    "To inspect and resend delivered messages, enable retention under “keep” in the workflow settings.",
  settings: "Open settings",
  since: "Messages on this node go back to",
  column: { at: "Received", id: "ID", key: "Key", payload: "Payload", state: "Status" },
  open: (id: string) => `Open ${id}`,
  delivered: "processed by all sinks",
  waits: (sinks: string) => `waiting for ${sinks}`,
  older: "Load older",
  again: {
    open: "Resend messages",
    title: "Resend messages",
    which: "Scope",
    listed: "Listed only",
    whole: "Include older",
    what: (messages: number, contains: string | undefined) =>
      contains === undefined
        ? `${plural(messages, "message")} will be processed by the current workflow version.`
        : `Of ${plural(messages, "message")}, those containing “${contains}” will be processed by the current workflow version.`,
    sinks: "Target sinks",
    twice: "Sinks that already received these messages get them again as new messages.",
    send: "Resend",
    stop: "Stop",
    goOn: "Resend remaining",
    sent: (messages: number) => `${plural(messages, "message")} resent.`,
    left: "The remaining messages were not sent.",
    unsure: "The next 1,000 messages may or may not have been sent. The rest were not sent.",
    moved: "The workflow has moved to another node, which does not have these messages.",
  },
} as const;
