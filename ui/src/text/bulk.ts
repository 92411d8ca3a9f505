import type { ResourceKind } from "../api/lists";
import { grouped, plural } from "../format/numbers";

/** An action's button label and its in-progress form. */
export interface Verb {
  readonly do: string;
  readonly doing: string;
}

const ONE: Readonly<Record<ResourceKind, string>> = {
  workflows: "workflow",
  sources: "source",
  sinks: "sink",
};

/** Maximum number of names listed; the rest are counted. */
const NAMED = 5;

/** Strings for bulk actions on list rows. */
export const bulkText = {
  verb: {
    start: { do: "Start", doing: "Starting" },
    stop: { do: "Stop", doing: "Stopping" },
    test: { do: "Test", doing: "Testing" },
    delete: { do: "Delete", doing: "Deleting" },
    tag: { do: "Update tags", doing: "Updating tags for" },
  },
  all: (n: number, matching: boolean) => `Select all ${grouped(n)}${matching ? " matching" : ""}`,
  title: (verb: Verb, n: number, kind: ResourceKind) => `${verb.do} ${plural(n, ONE[kind])}?`,
  tagsOf: (n: number, kind: ResourceKind) => `Tags for ${plural(n, ONE[kind])}`,
  /** The first few names, followed by a count of the rest. */
  names: (ids: readonly string[]) => {
    const shown = ids.slice(0, NAMED).join(", ");
    return ids.length > NAMED ? `${shown} and ${grouped(ids.length - NAMED)} more` : shown;
  },
  running: (verb: Verb, n: number, total: number, kind: ResourceKind) =>
    `${verb.doing} ${plural(total, ONE[kind])}: ${grouped(n)} processed`,
  progress: "Progress",
  report: (verb: Verb, done: number, skipped: number, failed: number, untouched: number) =>
    [
      `${verb.do}: ${grouped(done)} succeeded, ${grouped(skipped)} skipped, ${grouped(failed)} failed`,
      ...(untouched === 0 ? [] : [`${grouped(untouched)} not processed`]),
    ].join(", "),
  left: (outcome: "skipped" | "failed", n: number, reason: string) => `${grouped(n)} ${outcome} (${reason}):`,
  why: {
    changed: "modified by another user",
    gone: "already deleted",
    tagged: "tags already up to date",
    unknown: "unknown reason",
  },
} as const;
