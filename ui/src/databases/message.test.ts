import { expect, test } from "vitest";
import { columnsOf } from "./message";

test("infers column types from message fields", () => {
  const values = {
    id: "7",
    amount: "12.50",
    paid: "true",
    day: '"2026-12-20"',
    at: '"2026-12-20T10:00:00Z"',
    local: '"2026-12-20 10:00"',
    "customer.name": '"Ann"',
    tags: "[1, 2]",
  };
  const members = Object.entries(values).map(([name, json]) => `"${name}": ${json}`);
  expect(columnsOf(`{${members.join(",")}}`).map(({ kind }) => kind)).toEqual([
    "integer",
    "decimal",
    "boolean",
    "date",
    "instant",
    "date_time",
    "text",
    "json",
  ]);
});
