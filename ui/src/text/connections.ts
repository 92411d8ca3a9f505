import { plural } from "../format/numbers";

/** Strings for source and sink pages, and for forms. */
export const connectionText = {
  side: {
    sources: {
      title: "Sources",
      singular: "source",
      create: "Create source",
      emptyHint:
        "A source ingests messages, for example from a webhook, a file or a generator. Workflows reference it by ID.",
      unused: "No workflow uses this source.",
    },
    sinks: {
      title: "Sinks",
      singular: "sink",
      create: "Create sink",
      emptyHint:
        "A sink delivers messages, for example to a file, a database or an HTTP API. Workflows reference it by ID.",
      unused: "No workflow uses this sink.",
    },
  },
  column: { id: "Name", type: "Type", state: "State", updated: "Updated" },
  bulk: {
    effect: {
      test: "Each is tested with its saved configuration.",
      delete: "This permanently deletes them and their secrets. Any that a workflow uses are skipped.",
    },
    used: "used by a workflow",
  },
  usage: {
    since: (age: string) => `for ${age}`,
    backlog: (messages: number) => `${plural(messages, "message")} pending`,
    affected: (some: number, all: number) => `in ${some} of ${all} workflows`,
  },
  choose: "Select a connector",
  changeConnector: "Change connector",
  id: "ID",
  idHint:
    "Workflows refer to this ID, so it cannot be changed later. Defaults to one derived from the name. Use letters, digits, hyphens, underscores and periods.",
  name: "Name",
  config: "Configuration",
  advanced: (changed: number) => (changed === 0 ? "Advanced" : `Advanced (${changed} set)`),
  missing: "A required value is missing",
  unit: (label: string) => `Unit: ${label}`,
  host: {
    placeholder: "Host name, or paste a connection URL",
    invalid: "Enter a host name, or a URL such as postgres://user:password@host/database.",
  },
  delivery: "Delivery",
  deliveryHint: {
    sources: "How to handle messages that cannot be ingested.",
    sinks: "Batching, and how to handle rejected messages and outages.",
  },
  unknownConnector: (type: string) =>
    `The ${type} connector is not available on this node, so there is no form for it. Its configuration is preserved.`,
  unknownKeys: (keys: string) => `These keys have no form field and are preserved: ${keys}.`,
  optional: "not set",
  help: { more: "More", less: "Less" },
  example: (value: string) => `e.g. ${value}`,
  secret: {
    set: "Configured. The value is hidden.",
    replace: "Replace",
    remove: "Remove",
    keep: "Keep current value",
    removed: "Will be removed when you save.",
    show: "Show value",
    hint: "You can also use a reference: `${env:NAME}` or `${file:PATH}`.",
  },
  list: {
    add: "Add",
    remove: (label: string) => `Remove ${label}`,
    item: (position: number) => `${position}`,
  },
  map: { name: "Name", value: "Value" },
  flag: { yes: "Yes", no: "No", default: (value: string) => `Default (${value})`, unset: "Not set" },
  test: {
    run: "Test connection",
    ok: (step: string, duration: string) => `Connection succeeded: ${step} (${duration})`,
    failed: (step: string, duration: string) => `Connection failed: ${step} (after ${duration})`,
  },
  detected: {
    title: "Detected settings, with the keys that override them:",
    unreadable: "Cannot be read with these settings:",
  },
  newKeyTitle: (id: string) => `Change the key of ${id}?`,
  saved: "Saved",
  created: "Created",
  dirty: "Unsaved changes",
  dirtyHint: "Your changes are kept while you navigate, but are lost if you close this tab.",
  discard: "Discard changes",
  usedBy: "Used by",
  problems: "Not saved. Fix these errors first",
  deleted: (noun: string) => `Deleted ${noun}`,
  deleteTitle: (noun: string, id: string) => `Delete ${noun} ${id}?`,
  deleteText: "This permanently deletes it and its secrets.",
  inUse: (count: number) => `It cannot be deleted while it is used by ${plural(count, "workflow")}.`,
  diff: { gone: "removed", new: "added", same: "", collapsed: "unchanged lines", none: "No differences" },
} as const;
