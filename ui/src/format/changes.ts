import { isLosslessNumber, stringify } from "lossless-json";

/** A single difference. */
export interface JsonChange {
  /** A JSON pointer. */
  readonly pointer: string;
  /** The JSON value, or `undefined` if absent. */
  readonly was: string | undefined;
  readonly is: string | undefined;
}

type Members = Readonly<Record<string, unknown>>;

/** Serializes a value with exact numbers. */
export function written(value: unknown): string {
  return stringify(value) ?? "";
}

/** The entries of an object or array; `undefined` for a scalar. */
export function members(value: unknown): Members | undefined {
  if (typeof value !== "object" || value === null || isLosslessNumber(value)) return undefined;
  return Array.isArray(value) ? Object.fromEntries(value.entries()) : (value as Members);
}

/** Lists the differences between two values. */
export function changes(was: unknown, is: unknown, pointer = ""): JsonChange[] {
  const before = members(was);
  const after = members(is);
  if (before === undefined || after === undefined || Array.isArray(was) !== Array.isArray(is)) {
    const [old, now] = [was, is].map((value) => (value === undefined ? undefined : written(value)));
    return old === now ? [] : [{ pointer, was: old, is: now }];
  }
  const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
  return names.flatMap((name) => {
    const escaped = name.replaceAll("~", "~0").replaceAll("/", "~1");
    return changes(before[name], after[name], `${pointer}/${escaped}`);
  });
}
