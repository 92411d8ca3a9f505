const capitalized = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** How many other workflows a warning names. */
const NAMED_WORKFLOWS_MAX = 5;

/** The version history, its differences and rollbacks. */
export const versionText = {
  version: "Version",
  author: "Author",
  message: "Description",
  savedAt: "Saved",
  actions: "Actions",
  from: "From version",
  to: "To version",
  diff: "Changes",
  compareShort: "Compare",
  live: "live",
  saved: "saved",
  part: (kind: string, id: string) =>
    kind === "workflow" ? "Steps and settings" : `${capitalized(kind)} ${id}`,
  changesIn: (part: string) => `Changes: ${part}`,
  added: " (added)",
  removed: " (no longer used)",
  secretReplaced: (option: string) => `The secret “${option}” was replaced.`,
  same: "No differences in the steps, settings, sources, sinks or connections.",
  sameWorkflow: "The steps and settings are the same.",
  notCompared: (version: number) =>
    `Sources and sinks are not compared. v${version} holds no copy of them, because it was saved by an earlier release or is too large.`,
  unrecorded: (names: readonly string[], version: number) =>
    `Changed since v${version}, but not yet part of a version: ${names.join(", ")}.`,
  rollback: "Roll back",
  rollbackTo: (version: number) => `Roll back to v${version}`,
  title: (id: string, version: number) => `Roll back ${id} to v${version}?`,
  text: (version: number, next: number) =>
    `The contents of v${version} are saved as v${next}. All versions are kept.`,
  restore: (kind: string, id: string) => `Restore ${kind} ${id}`,
  recreate: (kind: string, id: string) => `Create the deleted ${kind} ${id} again`,
  shared: (workflows: readonly string[]) => {
    if (workflows.length === 0) return "The audit log export uses it too, and would change with it.";
    const more = workflows.length - NAMED_WORKFLOWS_MAX;
    const names = workflows.slice(0, NAMED_WORKFLOWS_MAX).join(", ") + (more > 0 ? ` and ${more} more` : "");
    return `Shared: restoring it also changes ${workflows.length === 1 ? "workflow" : "workflows"} ${names}.`;
  },
  secret: (option: string, kind: string, id: string) => `Secret “${option}” of ${kind} ${id}`,
  secretHint: (required: boolean, reason: string) =>
    required
      ? `Enter it again: ${reason}.`
      : `${capitalized(reason)}. Leave this empty to keep the current one.`,
  cannotRestore: "Will not be restored",
  running: "The workflow is enabled, so the new version goes live next.",
  stale:
    "Nothing was rolled back because someone saved, started or stopped the workflow in the meantime. Close this dialog, review the current state and try again.",
  done: (version: number) => `Rolled back to v${version}`,
  partlyDone: (version: number) => `Partly rolled back to v${version}`,
  notRestored: "Not restored",
  dismiss: "OK",
} as const;
