import { expect, test } from "vitest";
import { governanceOf, withGovernance } from "./governance";

test("schema settings round-trip", () => {
  for (const document of [
    { nodes: [] },
    { nodes: [], schema_type: "avro", schema: '"int"', schema_drift: "halt" },
    { nodes: [], schema: "registry:orders" },
    { nodes: [], schema: "registry:orders@3", schema_message: "shop.Order" },
  ]) {
    expect(withGovernance(document, governanceOf(document))).toEqual(document);
  }
});

test("clearing the type removes all schema settings", () => {
  const document = { nodes: [], schema_type: "avro", schema: '"int"', schema_drift: "halt" };
  expect(withGovernance(document, { ...governanceOf(document), type: "" })).toEqual({ nodes: [] });
});

test("separates a registered schema's name from its version", () => {
  expect(governanceOf({ schema: "registry:orders@3" })).toMatchObject({
    type: "registry",
    schema: "orders",
    version: "3",
  });
});
