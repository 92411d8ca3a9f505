import { plural } from "../format/numbers";

/** Strings for a workflow's retained messages. */
export const messagesText = {
  title: "Messages",
  contains: "Search ID, key or payload",
  anyTime: "Any time",
  none: "No matching messages",
  notRetained: "Delivered messages are not retained",
  notRetainedHint:
    "To inspect and resend delivered messages, enable retention under “keep” in the workflow settings.",
  settings: "Open settings",
  since: "Messages on this node go back to",
  column: { received: "Received", id: "ID", key: "Key", payload: "Payload", state: "Status" },
  open: (id: string) => `Open ${id}`,
  delivered: "processed by all sinks",
  waitingFor: (sinks: string) => `waiting for ${sinks}`,
  loadOlder: "Load older",
  resend: {
    open: "Resend messages",
    title: "Resend messages",
    scope: "Scope",
    listed: "Listed only",
    includeOlder: "Include older",
    summary: (messages: number, contains: string | undefined) =>
      contains === undefined
        ? `${plural(messages, "message")} will be processed by the current workflow version.`
        : `Of ${plural(messages, "message")}, those containing “${contains}” will be processed by the current workflow version.`,
    sinks: "Target sinks",
    duplicatesHint: "Sinks that already received these messages get them again as new messages.",
    send: "Resend",
    stop: "Stop",
    resume: "Resend remaining",
    sent: (messages: number) => `${plural(messages, "message")} resent.`,
    incomplete: "The remaining messages were not sent.",
    outcomeUnknown: "The next 1,000 messages may or may not have been sent. The rest were not sent.",
    moved: "The workflow has moved to another node, which does not have these messages.",
  },
} as const;
