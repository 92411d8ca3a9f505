import { bytes } from "../../../format/numbers";
import { formatDuration } from "../../../format/time";
import { databaseText } from "../../../text/databases";

/** Snapshot progress. */
export interface Progress {
  readonly rowsDone: number;
  readonly rows: number;
  readonly tablesDone: number;
  readonly tables: number;
  /** The fraction of rows copied, from 0 to 1; `undefined` if the total is unknown. */
  readonly fraction: number | undefined;
  /** The remaining time at the average rate so far; `undefined` until it can be estimated. */
  readonly remainingMs: number | undefined;
}

/** A running source's status report. */
export interface Report {
  readonly phase: string;
  readonly warning: string | undefined;
  readonly progress: Progress | undefined;
  readonly metrics: readonly (readonly [string, string])[];
}

/** Estimates over shorter periods are too unstable. */
const ESTIMATE_AFTER_MS = 3_000;

const GAUGES: Readonly<Record<string, (value: number) => readonly [string, string]>> = {
  retained_bytes: (value) => [databaseText.source.retained, bytes(value)],
  left_bytes: (value) => [databaseText.source.remaining, bytes(value)],
  last_change_age_seconds: (value) => [
    databaseText.source.age,
    databaseText.source.ago(formatDuration(value * 1000)),
  ],
};

type Members = Readonly<Record<string, unknown>>;
const isMembers = (value: unknown): value is Members => typeof value === "object" && value !== null;
const textOf = (value: unknown) => (typeof value === "string" && value !== "" ? value : undefined);
const numberOf = (value: unknown) => (typeof value === "number" ? value : 0);

/** Parses a source's report; `undefined` for connectors that provide none. */
export function reportOf(raw: unknown, nowMs: number): Report | undefined {
  if (!isMembers(raw)) return undefined;
  const gauges = Array.isArray(raw["gauges"]) ? raw["gauges"].filter(isMembers) : [];
  return {
    phase: textOf(raw["phase"]) ?? "",
    warning: textOf(raw["warning"]),
    progress: isMembers(raw["snapshot"]) ? progressOf(raw["snapshot"], nowMs) : undefined,
    metrics: gauges.flatMap((gauge) => {
      const formatGauge = GAUGES[textOf(gauge["name"]) ?? ""];
      return formatGauge ? [formatGauge(numberOf(gauge["value"]))] : [];
    }),
  };
}

function progressOf(snapshot: Members, nowMs: number): Progress {
  const [rowsDone, rows] = [numberOf(snapshot["rows_done"]), numberOf(snapshot["rows"])];
  const elapsedMs = nowMs - numberOf(snapshot["began_ms"]);
  const isKnown = rowsDone > 0 && rows > 0 && elapsedMs >= ESTIMATE_AFTER_MS;
  return {
    rowsDone,
    // Row totals are estimates, and more rows may arrive during the snapshot.
    rows: Math.max(rows, rowsDone),
    tablesDone: numberOf(snapshot["tables_done"]),
    tables: numberOf(snapshot["tables"]),
    fraction: rows > 0 ? Math.min(1, rowsDone / rows) : undefined,
    remainingMs: isKnown ? (elapsedMs / rowsDone) * Math.max(0, rows - rowsDone) : undefined,
  };
}
