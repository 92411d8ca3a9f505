import { expect, test } from "vitest";
import { tableNameOf } from "./source";

test("a suggested table name needs no quotes", () => {
  const files = ["Umsätze Q1.2026.CSV.gz", "2026-01.xlsx", "売上.csv", "{table}.csv"];
  expect(files.map(tableNameOf)).toEqual(["umsatze_q1_2026", "file_2026_01", "file_import", "table"]);
});
