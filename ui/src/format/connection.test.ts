import { expect, test } from "vitest";
import { connectionLabel, namesOf, newIdOf, pathName, locationOf } from "./connection";

test("describes where each type of source and sink reads or writes", () => {
  const location = (type: string, config: Record<string, string>) => locationOf({ type, config });
  expect(location("webhook", { path: "/orders/" })).toBe("orders");
  expect(location("graphql", { path: "api/graphql/shop" })).toBe("shop");
  expect(location("grpc", { path: "shop" })).toBe("shop");
  expect(location("generator", { rate: "5" })).toBe("5 per second");
  expect(location("cron", { schedule: "@daily" })).toBe("@daily");
  expect(location("file", { local_path: "/var/in", pattern: "*.csv" })).toBe("/var/in/*.csv");
  expect(location("file", { filename: "out.ndjson" })).toBe("out.ndjson");
  expect(location("http", { url: "https://shop.example/x" })).toBe("https://shop.example/x");
  const postgres = { table: "public.orders", host: "db.example", port: "5432", dbname: "shop" };
  expect(location("postgres", postgres)).toBe("public.orders on db.example/shop");
  expect(location("postgres", { ...postgres, port: "6432", dbname: "" })).toBe(
    "public.orders on db.example:6432",
  );
  expect(location("postgres", { table: "orders" })).toBe("orders");
  expect(location("stdout", {})).toBe("");
});

test("prefers the name, then the location, then the ID", () => {
  const sink = { id: "7", type: "postgres", config: { table: "orders" } };
  expect(connectionLabel({ ...sink, name: "Big orders" })).toBe("Big orders");
  expect(connectionLabel(sink)).toBe("orders");
  expect(connectionLabel({ id: "screen", type: "stdout", config: {} })).toBe("screen");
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
  expect(namesOf({ id: "lake", ...sink })).toEqual({ title: "Big orders", subtitle: "lake · orders" });
  expect(namesOf({ id: "lake", ...sink, name: "" })).toEqual({ title: "lake", subtitle: "orders" });
  const id = "0198c5f2-7a10-7c4e-9b1d-2f3a4b5c6d7e";
  expect(namesOf({ id, ...sink })).toEqual({ title: "Big orders", subtitle: "orders" });
  expect(namesOf({ id, ...sink, name: "" })).toEqual({ title: "orders", subtitle: "" });
});
