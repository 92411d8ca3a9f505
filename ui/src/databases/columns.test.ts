import { expect, test } from "vitest";
import { entriesOf, remapColumn, targetOf } from "./columns";
import { suggestMatches } from "./match";

const SOURCE = [
  { name: "id", kind: "integer", key: true, native: "bigint" },
  { name: "customerId", kind: "integer", native: "integer" },
  { name: "note", kind: "text", native: "text" },
];
const TARGET = [
  { name: "customer_id", kind: "integer" },
  { name: "id", kind: "integer", key: true },
];

test("converts suggestions to an editable sink configuration", () => {
  const entries = entriesOf(suggestMatches(SOURCE, TARGET), TARGET);
  expect(entries).toEqual([
    { source_field: "id", target_column: "id", is_primary_key: true },
    { source_field: "customerId", target_column: "customer_id" },
  ]);
  const custom = { source_field: "$operation", target_column: "what" };
  const all = [...entries, custom] as never[];
  const [, customer, note] = SOURCE;
  const without = remapColumn(all, customer as never, undefined, TARGET);
  expect(without).toEqual([entries[0], custom]);
  const back = remapColumn(without, note as never, "customer_id", TARGET);
  expect([targetOf(back, "note"), targetOf(back, "customerId")]).toEqual(["customer_id", undefined]);
  expect(back).toContainEqual(custom);
});

test("a new table takes its types and key from the source", () => {
  expect(entriesOf(suggestMatches(SOURCE, SOURCE), []).slice(0, 2)).toEqual([
    { source_field: "id", target_column: "id", is_primary_key: true, data_type: "bigint" },
    { source_field: "customerId", target_column: "customerId", data_type: "integer" },
  ]);
});
