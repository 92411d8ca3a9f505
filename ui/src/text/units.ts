/** Units and connecting words. */
export const unitText = {
  ms: (value: number | string) => `${value} ms`,
  s: (value: number) => `${value} s`,
  min: (value: number) => `${value} min`,
  h: (value: number) => `${value} h`,
  d: (value: number) => `${value} d`,
  ago: (span: string) => `${span} ago`,
  now: "now",
  perSecond: (rate: string) => `${rate} per second`,
  tableOn: (table: string, database: string) => `${table} on ${database}`,
  joinConditions: (conditions: readonly string[]) => conditions.join(" and "),
  line: (number: number) => `(line ${number})`,
} as const;

/** Strings for time inputs. */
export const timeText = {
  from: "From",
  until: "Until",
  placeholder: "2026-11-25 03:04",
  hint: "A date, an RFC 3339 timestamp or Unix time in seconds",
  invalid: "Invalid time. Use a format such as 2026-11-25 03:04 or 2026-11-25T03:04:05Z.",
} as const;
