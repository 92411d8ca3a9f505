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
