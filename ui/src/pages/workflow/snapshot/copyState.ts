import type { CopyProgress } from "../../../api/tables";
import type { Health } from "../../../status/states";

export type CopyState = "attention" | "interrupted" | "copying" | "caughtUp" | "copied" | "verified";

/** A copy that is at most this far behind has caught up, because a busy one always lags a little. */
const CAUGHT_UP_MS = 5_000;

/** The state of all tables together. I12: a copy that nothing keeps current is not said to be current. */
export function copyStateOf(
  progress: CopyProgress,
  health: Health,
  isLive: boolean,
  deadLetters = 0,
): CopyState {
  // A run may end before it has counted its last dead letters by table.
  if (deadLetters > 0 && !isLive) return "attention";
  if (progress.need_attention > 0 || ["failed", "stalled"].includes(health)) return "attention";

  const isFlowing = isLive && ["running", "idle", "diverged", "degraded", "behind"].includes(health);
  if (!isFlowing && health !== "completed") return "interrupted";
  if (progress.copying > 0 || progress.lag_ms > CAUGHT_UP_MS) return "copying";
  if (health === "diverged" || health === "degraded" || health === "behind") return "attention";
  if (progress.verified === progress.tables) return "verified";
  return health === "completed" ? "copied" : "caughtUp";
}

/** How far the snapshots have come, by rows or, without an estimate of those, by tables. */
export function percentCopied(progress: CopyProgress): number {
  const { rows_copied: copied, rows_left: left, tables, copying } = progress;
  const share = left > 0 ? copied / (copied + left) : (tables - copying) / tables;
  return Math.floor(share * 100);
}
