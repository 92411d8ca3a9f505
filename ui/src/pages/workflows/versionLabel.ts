import { workflowText } from "../../text/workflows";

const text = workflowText.version;

/** Describes the saved and live versions. */
export function versionLabel(saved: number, liveVersion: number | null | undefined, active: boolean): string {
  if (liveVersion == null || !active) return text.idle(saved);
  return liveVersion === saved ? text.same(liveVersion) : text.other(liveVersion, saved);
}
