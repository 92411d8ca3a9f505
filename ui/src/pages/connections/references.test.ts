import { expect, test } from "vitest";
import type { Schema } from "../../forms/schema";
import { withSinks } from "./references";

test("a sink reference offers the existing sinks", () => {
  const schema: Schema = {
    properties: {
      primary_id: { type: "string", "x-refers": "sink" },
      fallback_ids: { type: "array", items: { type: "string" }, "x-refers": "sink" },
      note: { type: "string" },
    },
  };
  expect(withSinks(schema, ["a", "b"]).properties).toEqual({
    primary_id: { type: "string", "x-refers": "sink", enum: ["a", "b"] },
    fallback_ids: { type: "array", items: { type: "string", enum: ["a", "b"] }, "x-refers": "sink" },
    note: { type: "string" },
  });
  expect(withSinks(schema, [])).toEqual(schema);
});
