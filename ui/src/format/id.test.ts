import { expect, test } from "vitest";
import { freeId, idOf } from "./id";

test("derives an ID from a name and keeps valid IDs unchanged", () => {
  for (const [name, id] of [
    ["Big orders", "big-orders"],
    ["  Größe & Maße (EU) ", "grosse-masse-eu"],
    ["Ærø Foto", "aero-foto"],
    ["orders_v2.EU", "orders_v2.EU"],
    ["-.orders", "orders"],
    ["注文", ""],
  ] as const)
    expect(idOf(name), name).toBe(id);
  expect(idOf("a ".repeat(200))).toHaveLength(99);
});

test("appends a counter until the ID is free", () => {
  expect([freeId(["in"], "out"), freeId(["in", "in-2"], "in")]).toEqual(["out", "in-3"]);
});
