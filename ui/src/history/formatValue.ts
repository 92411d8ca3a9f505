import { bytes, count } from "../format/numbers";
import { unitText } from "../text/units";
import type { Unit } from "./curves";

/** Keeps one decimal of a small number, so that neighboring axis labels differ. */
const rounded = (value: number) => Number(value.toFixed(value < 10 ? 1 : 0));

/** Formats milliseconds compactly for an axis. */
function formatMs(ms: number): string {
  if (ms === 0) return "0";
  if (ms < 1_000) return unitText.ms(ms.toFixed(ms < 10 ? 1 : 0));
  if (ms < 120_000) return unitText.s(rounded(ms / 1000));
  if (ms < 7_200_000) return unitText.min(rounded(ms / 60_000));
  return unitText.h(rounded(ms / 3_600_000));
}

/** Formats a value for a chart axis or table. */
export function formatValue(value: number | null | undefined, unit: Unit): string {
  if (value == null) return "–";
  if (unit === "span") return formatMs(value);
  if (unit === "bytes") return bytes(Math.round(value));
  return Number.isInteger(value) || value >= 10 ? count(Math.round(value)) : value.toFixed(1);
}
