import { expect, test } from "vitest";
import { inferColumns } from "./infer";
import { columnsOf } from "./message";

const infer = (payload: string) => inferColumns(columnsOf(payload), "orders");

test("proposes only a key that identifies the row", () => {
  const keyOf = (payload: string) => infer(payload).find((column) => column.is_primary_key)?.source_field;
  expect(keyOf('{"order_id": 1, "id": 2}')).toBe("id");
  expect(keyOf('{"customer_id": 1, "orderId": 2}')).toBe("orderId");
  expect(keyOf('{"customer_id": 1}')).toBe("$id");
});

test("every field gets a column of its own that can hold it", () => {
  const columns = infer('{"id": 9223372036854775808, "a": {"b": true}, "a_b": [1, 2]}');
  expect(columns.map((column) => [column.target_column, column.data_type])).toEqual([
    ["id", "numeric"],
    ["a_b", "boolean"],
    ["a_b_2", "jsonb"],
  ]);
});
