import { expect, test } from "vitest";
import type { Connector } from "../api/connections";
import { renamedConfig, workingConfig } from "./defaults";

const connector = (schema: object, type = "other") => ({ type, schema }) as unknown as Connector;

test("derives defaults where possible, but never a database address", () => {
  expect(workingConfig(connector({ required: ["path"] }, "webhook"), "w")).toEqual({ path: "w" });
  expect(workingConfig(connector({}), "w")).toEqual({});
  expect(workingConfig(connector({ required: ["url"] }), "w")).toBeUndefined();
  expect(workingConfig(connector({ properties: { connection_string: {} } }), "w")).toBeUndefined();
});

test("a derived path follows the workflow's name, and a custom one is kept", () => {
  const config = { path: "workflow", key_field: "id" };
  expect(renamedConfig("webhook", config, "workflow", "orders")).toEqual({ path: "orders", key_field: "id" });
  expect(renamedConfig("webhook", { path: "mine" }, "workflow", "orders")).toBeUndefined();
  expect(renamedConfig("http", {}, "workflow", "orders")).toBeUndefined();
});
