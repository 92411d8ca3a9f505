import { workflowText } from "../../text/workflows";

const text = workflowText.version;

/** Describes the saved and live versions. */
export function versionLabel(saved: number, runs: number | null | undefined, active: boolean): string {
  if (runs == null || !active) return text.idle(saved);
  return runs === saved ? text.same(runs) : text.other(runs, saved);
}
