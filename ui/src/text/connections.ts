import { plural } from "../format/numbers";

/** Words of the pages of sources and sinks, and of forms. */
export const connectionText = {
  side: {
    sources: {
      title: "Sources",
      one: "source",
      create: "New source",
      none: "A source is where messages come from: a webhook, a file, a generator. Workflows name it by its id.",
      unused: "No workflow uses this source.",
    },
    sinks: {
      title: "Sinks",
      one: "sink",
      create: "New sink",
      none: "A sink is where messages go: a file, a database, a web service. Workflows name it by its id.",
      unused: "No workflow uses this sink.",
    },
  },
  column: { id: "Name", type: "Kind", state: "State", changed: "Changed" },
  bulk: {
    effect: {
      test: "Each is tried as it is saved.",
      delete: "They are gone for good, with their secrets. Those that a workflow uses are skipped.",
    },
    used: "a workflow uses it",
  },
  use: {
    since: (age: string) => `for ${age}`,
    waiting: (messages: number) => `${plural(messages, "message")} waiting, none lost`,
    affected: (some: number, all: number) => `in ${some} of ${all} workflows`,
  },
  choose: "What kind?",
  otherKind: "Another kind",
  id: "Id",
  idHint:
    "Workflows name it so, and it never changes. Made from the name unless you say one: letters, digits and - _ .",
  name: "Name",
  nameHint: "For people.",
  config: "Configuration",
  advanced: "More settings",
  delivery: "Delivery",
  deliveryHint: {
    sources: "What happens to messages that cannot be taken as they are.",
    sinks: "How batches are made and what happens when the sink refuses or is away.",
  },
  unknownKind: (type: string) =>
    `This node has no connector ${type}, so it has no form for it. Its configuration is kept as it is.`,
  unknownKeys: (keys: string) => `Kept as they are, without a field here: ${keys}.`,
  optional: "not set",
  example: (value: string) => `for example ${value}`,
  secret: {
    set: "Set. It is never shown.",
    replace: "Replace",
    remove: "Remove",
    keep: "Keep the present one",
    removed: "Will be removed when this is saved.",
    show: "Show what is typed",
    hint: "Or a reference: `${env:NAME}` or `${file:PATH}`.",
  },
  list: { add: "Add", remove: (what: string) => `Remove ${what}`, item: (at: number) => `${at}` },
  map: { name: "Name", value: "Value" },
  flag: { yes: "Yes", no: "No", default: (value: string) => `Default (${value})`, unset: "Not set" },
  test: {
    run: "Test the connection",
    ok: (step: string, took: string) => `It works: ${step}, ${took}.`,
    failed: (step: string, took: string) => `Failed at: ${step} (after ${took})`,
  },
  found: {
    title: "Found there, and the keys that say otherwise:",
    nothing: "It cannot be read as it is:",
  },
  saved: "Saved",
  made: "Made",
  dirty: "Not saved yet",
  dirtyKept: "Your changes stay here while you look around; they are lost when the page is closed.",
  discard: "Discard my changes",
  usedBy: "Used by",
  problems: "Not saved: this has to be mended first",
  gone: (what: string) => `${what} was deleted`,
  deleteTitle: (what: string, id: string) => `Delete ${what} ${id}?`,
  deleteText: "It is gone for good, with its secrets.",
  usedBefore: (count: number) =>
    `${plural(count, "workflow")} would have nothing to run with, so it is refused while they name it.`,
  diff: { gone: "gone", new: "new", same: "", left: "lines without a change", none: "No difference" },
} as const;
