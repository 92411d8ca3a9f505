import type { ResourceKind } from "../api/lists";
import { grouped, plural } from "../format/numbers";

/** An action's button label and its in-progress form. */
export interface Verb {
  readonly label: string;
  readonly progressLabel: string;
}

const SINGULAR: Readonly<Record<ResourceKind, string>> = {
  workflows: "workflow",
  sources: "source",
  sinks: "sink",
};

/** Maximum number of names listed; the rest are counted. */
const MAX_NAMES = 5;

/** Strings for bulk actions on list rows. */
export const bulkText = {
  verb: {
    start: { label: "Start", progressLabel: "Starting" },
    stop: { label: "Stop", progressLabel: "Stopping" },
    test: { label: "Test", progressLabel: "Testing" },
    delete: { label: "Delete", progressLabel: "Deleting" },
    tag: { label: "Update tags", progressLabel: "Updating tags for" },
  },
  selectAll: (n: number, matching: boolean) => `Select all ${grouped(n)}${matching ? " matching" : ""}`,
  title: (verb: Verb, n: number, kind: ResourceKind) => `${verb.label} ${plural(n, SINGULAR[kind])}?`,
  tagsTitle: (n: number, kind: ResourceKind) => `Tags for ${plural(n, SINGULAR[kind])}`,
  /** The first few names, followed by a count of the rest. */
  names: (ids: readonly string[]) => {
    const shown = ids.slice(0, MAX_NAMES).join(", ");
    return ids.length > MAX_NAMES ? `${shown} and ${grouped(ids.length - MAX_NAMES)} more` : shown;
  },
  running: (verb: Verb, n: number, total: number, kind: ResourceKind) =>
    `${verb.progressLabel} ${plural(total, SINGULAR[kind])}: ${grouped(n)} processed`,
  progress: "Progress",
  report: (verb: Verb, done: number, skipped: number, failed: number, untouched: number) =>
    [
      `${verb.label}: ${grouped(done)} succeeded, ${grouped(skipped)} skipped, ${grouped(failed)} failed`,
      ...(untouched === 0 ? [] : [`${grouped(untouched)} not processed`]),
    ].join(", "),
  reasonGroup: (outcome: "skipped" | "failed", n: number, reason: string) =>
    `${grouped(n)} ${outcome} (${reason}):`,
  reasons: {
    conflict: "modified by another user",
    alreadyDeleted: "already deleted",
    alreadyTagged: "tags already up to date",
    unknown: "unknown reason",
  },
} as const;
