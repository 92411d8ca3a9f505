import { plural } from "../format/numbers";

/** Strings for a workflow's retained messages. */
export const messagesText = {
  title: "Messages",
  contains: "Search ID, key or payload",
  anyTime: "Any time",
  none: "No matching messages",
  notRetained: "Delivered messages are not retained",
  notRetainedHint: "To inspect and resend delivered messages, enable “Retention” in the workflow settings.",
  settings: "Open settings",
  since: "Messages on this node go back to",
  column: { received: "Received", id: "ID", key: "Key", payload: "Payload", state: "Status" },
  open: (id: string) => `Open ${id}`,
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

    send: "Resend",
    retryHint: "It is safe to try again: this request starts at most one job.",
    backgroundHint:
      "You can close this page. The job waits while the workflow is stopped or a sink is behind.",
    states: {
      running: "Resending.",
      done: "Resend finished.",
      cancelled: "Resend canceled.",
      interrupted: "Resend interrupted.",
    },
    interruptedHint:
      "The workflow continued with another buffer, as it does after a failover with a file buffer. More messages may have been queued, and the rest will not be resent.",
    started: "Started",
    cancel: "Cancel resend",
    sent: (messages: number) => `${plural(messages, "message")} queued for delivery.`,
    expired: (messages: number) => `No longer retained: ${plural(messages, "message")}.`,
  },
} as const;
