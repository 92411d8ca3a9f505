/** Units, and the small words between values. */
export const unitText = {
  ms: (value: number | string) => `${value} ms`,
  s: (value: number) => `${value} s`,
  min: (value: number) => `${value} min`,
  h: (value: number) => `${value} h`,
  d: (value: number) => `${value} d`,
  ago: (span: string) => `${span} ago`,
  now: "now",
  eachSecond: (rate: string) => `${rate} a second`,
  tableOn: (table: string, database: string) => `${table} on ${database}`,
  all: (conditions: readonly string[]) => conditions.join(" and "),
  line: (number: number) => `(line ${number})`,
} as const;

/** Words of fields that take a time. */
export const timeText = {
  from: "From",
  until: "Until",
  shape: "2026-11-25 03:04",
  hint: "A date, RFC 3339 or seconds since 1970",
  wrong: "This is no time. For example 2026-11-25 03:04, or 2026-11-25T03:04:05Z.",
} as const;
