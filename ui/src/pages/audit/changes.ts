import { diffJson, members, serialize, type JsonChange } from "../../format/changes";

/** An entry's details: changed fields and everything else. */
export interface Details {
  readonly changed: readonly JsonChange[];
  readonly hasBefore: boolean;
  readonly hasAfter: boolean;
  readonly others: readonly (readonly [string, string])[];
  readonly address: string | undefined;
}

/** Splits an entry's details. A `NAME_before` and `NAME` pair also counts as a change. */
export function detailsOf(details: unknown): Details {
  const all = members(details) ?? {};
  const { before, after, address } = all;
  const pairs = Object.keys(all).filter((name) => `${name}_before` in all);
  const paired = pairs.flatMap((name) => diffJson(all[`${name}_before`], all[name], `/${name}`));
  const taken = new Set(["before", "after", "address", ...pairs, ...pairs.map((name) => `${name}_before`)]);
  const others = Object.entries(all)
    .filter(([name]) => !taken.has(name))
    .map(([name, value]) => [name, typeof value === "string" ? value : serialize(value)] as const);
  return {
    changed: [...diffJson(before, after), ...paired],
    hasBefore: before !== undefined || pairs.length > 0,
    hasAfter: after !== undefined || pairs.length > 0,
    others,
    address: typeof address === "string" ? address : undefined,
  };
}
