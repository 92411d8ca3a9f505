import { workflowText } from "../../text/workflows";

const text = workflowText.version;

/** Describes the saved and live versions. */
export function versionLabel(saved: number, liveVersion: number | null | undefined, active: boolean): string {
  if (liveVersion == null || !active) return text.savedOnly(saved);
  return liveVersion === saved ? text.live(liveVersion) : text.liveAndSaved(liveVersion, saved);
}
