import type { TableComparison, TableStatus, Verification } from "../../../api/tables";
import { isObject, member, scalar, without, type JsonObject } from "../../../format/exact";
import { grouped } from "../../../format/numbers";
import { formatDuration } from "../../../format/time";
import { tablesText as text } from "../../../text/tables";

export type TableState = keyof typeof text.states;

/** A table's state. Whatever needs attention takes precedence over its phase. */
export function stateOf({
  divergences,
  phase,
  paused,
  not_captured: notCaptured,
}: TableStatus): TableState | undefined {
  if (notCaptured != null) return "notCaptured";
  if (paused != null) return "paused";
  if (divergences.length === 0) return phase ?? undefined;
  if (divergences.every(({ repairing }) => repairing)) return "repairing";
  return divergences.every(({ cause }) => cause === "unverified") ? "unverified" : "diverged";
}

/** How much of a table's snapshot the sinks have. Without an estimate, that is unknown until the end. */
export function percentOf({ phase, percent, rows_copied: copied, dead_letters: dead }: TableStatus): number {
  if (phase === "pending" || phase === "snapshotting") return percent ?? 0;
  return dead === 0 ? 100 : Math.floor((copied / (copied + dead)) * 100);
}

/** The percentage and the time left, during a snapshot of known size. */
export function describeProgress({ percent, time_left_ms: leftMs }: TableStatus): string | undefined {
  if (percent == null) return undefined;
  return text.progress(percent, leftMs == null ? undefined : formatDuration(Math.ceil(leftMs / 1000) * 1000));
}

/** The snapshot's progress while it runs, and otherwise the best known number of rows. */
export function describeRows({ phase, rows_copied: copied, rows_estimated: estimate }: TableStatus): string {
  if (estimate == null) return grouped(copied);
  if (phase === "pending" || phase === "snapshotting") return text.rowsOf(copied, estimate);
  return copied === 0 && estimate > 0 ? text.about(estimate) : grouped(copied);
}

/** The number of rows that differ. */
export const differenceCount = ({ changed, missing, extra }: TableComparison) => changed + missing + extra;

export const isFinished = ({ outcome }: TableComparison) => outcome !== "pending" && outcome !== "running";

/** How far a verification has come, from 0 to 100. Each table counts equally. */
export function percentDone({ tables }: Pick<Verification, "tables">): number {
  const share = (table: TableComparison) => {
    if (isFinished(table)) return 1;
    // An estimate can be too low.
    return table.rows_estimated ? Math.min(table.rows / table.rows_estimated, 0.99) : 0;
  };
  const done = tables.reduce((sum, table) => sum + share(table), 0);
  return tables.length === 0 ? 0 : Math.floor((done / tables.length) * 100);
}

const OUTCOME_ORDER = ["different", "inconclusive", "skipped", "running", "pending", "equal"];

/** Sorts comparisons, those that need attention first. */
export const byOutcome = (tables: readonly TableComparison[]) =>
  tables.toSorted((a, b) => OUTCOME_ORDER.indexOf(a.outcome) - OUTCOME_ORDER.indexOf(b.outcome));

/** When a workflow's tables are verified. An empty `cron` means never. */
export interface Schedule {
  readonly cron: string;
  readonly zone: string;
  readonly repair: boolean;
}

const DEFAULT_ZONE = "UTC";

export function scheduleOf(document: JsonObject): Schedule {
  const verify = member(document, "verify");
  return {
    cron: scalar(member(verify, "schedule")),
    zone: scalar(member(verify, "timezone")) || DEFAULT_ZONE,
    repair: member(verify, "repair") === true,
  };
}

/** Returns the document with another schedule. Its other verification settings are kept (D13). */
export function withSchedule(document: JsonObject, { cron, zone, repair }: Schedule): JsonObject {
  if (cron.trim() === "") return without(document, ["verify"]);
  const verify = member(document, "verify");
  const schedule = { schedule: cron.trim(), timezone: zone.trim() || DEFAULT_ZONE, repair };
  return { ...document, verify: { ...(isObject(verify) ? verify : {}), ...schedule } };
}

/** Gives a file's only table the workflow's dead letters, which a short run ends without counting by table. */
export function withDeadLetters(table: TableStatus, count: number, atMs: number): TableStatus {
  if (count <= table.dead_letters) return table;

  const others = table.divergences.filter(({ cause }) => cause !== "dead_letters");
  const mark = { reason: text.reasons.notLoaded, since_ms: atMs, latest_ms: atMs, repairing: false };
  return { ...table, dead_letters: count, divergences: [...others, { cause: "dead_letters", ...mark }] };
}
