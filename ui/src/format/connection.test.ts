import { expect, test } from "vitest";
import { lineOf, namesOf, newIdOf, pathName, whereOf } from "./connection";

test("describes where each type of source and sink reads or writes", () => {
  const where = (type: string, config: Record<string, string>) => whereOf({ type, config });
  expect(where("webhook", { path: "/orders/" })).toBe("orders");
  expect(where("graphql", { path: "api/graphql/shop" })).toBe("shop");
  expect(where("grpc", { path: "shop" })).toBe("shop");
  expect(where("generator", { rate: "5" })).toBe("5 per second");
  expect(where("cron", { schedule: "@daily" })).toBe("@daily");
  expect(where("file", { local_path: "/var/in", pattern: "*.csv" })).toBe("/var/in/*.csv");
  expect(where("file", { filename: "out.ndjson" })).toBe("out.ndjson");
  expect(where("http", { url: "https://shop.example/x" })).toBe("https://shop.example/x");
  const postgres = { table: "public.orders", host: "db.example", port: "5432", dbname: "shop" };
  expect(where("postgres", postgres)).toBe("public.orders on db.example/shop");
  expect(where("postgres", { ...postgres, port: "6432", dbname: "" })).toBe(
    "public.orders on db.example:6432",
  );
  expect(where("postgres", { table: "orders" })).toBe("orders");
  expect(where("stdout", {})).toBe("");
});

test("prefers the name, then the location, then the ID", () => {
  const sink = { id: "7", type: "postgres", config: { table: "orders" } };
  expect(lineOf({ ...sink, name: "Big orders" })).toBe("Big orders");
  expect(lineOf(sink)).toBe("orders");
  expect(lineOf({ id: "screen", type: "stdout", config: {} })).toBe("screen");
});

test("normalizes a pasted source path", () => {
  for (const path of ["orders/eu", "/orders/eu", "orders/eu/", "/api/webhooks/orders/eu"])
    expect(pathName(path, "webhook")).toBe("orders/eu");
});

test("derives a default ID from the name or type", () => {
  const sink = { type: "postgres", config: { table: "public.orders" } };
  expect(newIdOf({ ...sink, name: "Big orders" })).toBe("big-orders");
  expect(newIdOf(sink)).toBe("postgres-public.orders");
  expect(newIdOf({ type: "webhook", config: { path: "/shop/orders" } })).toBe("webhook-shop-orders");
  expect(newIdOf({ type: "stdout", name: "注文", config: {} })).toBe("stdout");
});

test("lists show the name, and the ID unless it is generated", () => {
  const sink = { type: "postgres", name: "Big orders", config: { table: "orders" } };
  expect(namesOf({ id: "lake", ...sink })).toEqual({ title: "Big orders", more: "lake · orders" });
  expect(namesOf({ id: "lake", ...sink, name: "" })).toEqual({ title: "lake", more: "orders" });
  const id = "0198c5f2-7a10-7c4e-9b1d-2f3a4b5c6d7e";
  expect(namesOf({ id, ...sink })).toEqual({ title: "Big orders", more: "orders" });
  expect(namesOf({ id, ...sink, name: "" })).toEqual({ title: "orders", more: "" });
});
