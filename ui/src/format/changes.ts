import { isLosslessNumber, stringify } from "lossless-json";

/** A single difference. */
export interface JsonChange {
  /** A JSON pointer. */
  readonly pointer: string;
  /** The JSON value, or `undefined` if absent. */
  readonly before: string | undefined;
  readonly after: string | undefined;
}

type Members = Readonly<Record<string, unknown>>;

/** Serializes a value with exact numbers. */
export function serialize(value: unknown): string {
  return stringify(value) ?? "";
}

/** The entries of an object or array; `undefined` for a scalar. */
export function members(value: unknown): Members | undefined {
  if (typeof value !== "object" || value === null || isLosslessNumber(value)) return undefined;
  return Array.isArray(value) ? Object.fromEntries(value.entries()) : (value as Members);
}

/** Lists the differences between two values. */
export function diffJson(oldValue: unknown, newValue: unknown, pointer = ""): JsonChange[] {
  const before = members(oldValue);
  const after = members(newValue);
  if (before === undefined || after === undefined || Array.isArray(oldValue) !== Array.isArray(newValue)) {
    const [old, current] = [oldValue, newValue].map((value) =>
      value === undefined ? undefined : serialize(value),
    );
    return old === current ? [] : [{ pointer, before: old, after: current }];
  }
  const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
  return names.flatMap((name) => {
    const escaped = name.replaceAll("~", "~0").replaceAll("/", "~1");
    return diffJson(before[name], after[name], `${pointer}/${escaped}`);
  });
}
