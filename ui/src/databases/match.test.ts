import { expect, test } from "vitest";
import { canHoldMapped, suggestMatches, unmappedColumns } from "./match";

const column = (name: string, kind = "text", more = {}) => ({ name, kind, ...more });

test("suggests exact name matches, then normalized ones", () => {
  const source = ["id", "customerId", "Order-Date", "note", "tag", "ID"].map((name) => column(name));
  const target = ["customer_id", "id", "order_date", "extra", "TAG", "t_a_g"].map((name) => column(name));
  const actual = suggestMatches(source, target).map((match) => [match.source.name, match.target]);
  expect(actual).toEqual([
    ["id", "id"],
    ["customerId", "customer_id"],
    ["Order-Date", "order_date"],
    ["note", undefined],
    // Two columns match, so the match is ambiguous.
    ["tag", undefined],
    // A target column is never mapped twice.
    ["ID", undefined],
  ]);
});

test("detects lossy type conversions", () => {
  for (const [from, to, isFine] of [
    ["integer", "integer", true],
    ["integer", "decimal", true],
    ["decimal", "integer", false],
    ["text", "integer", false],
    ["integer", "text", true],
    ["bytes", "text", false],
    // It would be stored as base64 text.
    ["bytes", "bytes", false],
    ["instant", "date_time", true],
    ["text", "json", true],
    ["uuid", "boolean", false],
  ] as const) {
    expect([from, to, canHoldMapped(column("a", from), column("b", to))]).toEqual([from, to, isFine]);
  }
  const list = column("a", "text", { list: true });
  expect([
    canHoldMapped(list, column("b")),
    canHoldMapped(column("b"), list),
    canHoldMapped(list, list),
  ]).toEqual([true, false, true]);
});

test("reports unmapped required columns", () => {
  const target = [
    column("id", "integer", { key: true }),
    column("a", "text", { nullable: true }),
    column("b", "text"),
  ];
  expect(unmappedColumns(target, new Set(["id"]))).toEqual(["b"]);
});
