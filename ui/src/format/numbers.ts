/** Formats a count: exact below 10,000, and with three significant digits above. */
export function count(value: number | null | undefined): string {
  if (value == null) return "–";
  if (Math.abs(value) < 10_000) return grouped(value);
  for (const [size, unit] of [
    [1e12, "T"],
    [1e9, "G"],
    [1e6, "M"],
    [1e3, "k"],
  ] as const) {
    if (Math.abs(value) >= size) return `${short(value / size)} ${unit}`;
  }
  return grouped(value);
}

/** Creating a formatter is much slower than using one. */
const GROUPS = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });

/** Formats a number in full with thousands separators, for values that are copied or compared. */
export function grouped(value: number | null | undefined): string {
  return value == null ? "–" : GROUPS.format(value);
}

function short(value: number): string {
  return value >= 100 ? value.toFixed(0) : value.toFixed(1);
}

/** Formats messages per second. */
export function rate(perSecond: number | null | undefined): string {
  if (perSecond == null) return "–";
  if (perSecond === 0) return "0/s";
  if (perSecond < 10) return `${perSecond.toFixed(1)}/s`;
  return `${count(Math.round(perSecond))}/s`;
}

/** Formats bytes in binary units. */
export function bytes(value: number | null | undefined): string {
  if (value == null) return "–";
  for (const [index, unit] of ["TiB", "GiB", "MiB", "KiB"].entries()) {
    const size = 1024 ** (4 - index);
    if (value >= size) return `${short(value / size)} ${unit}`;
  }
  return `${value} B`;
}

/** Formats a count with a singular or plural noun. */
export function plural(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}
