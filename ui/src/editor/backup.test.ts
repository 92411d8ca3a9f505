import { expect, test } from "vitest";
import type { Connector } from "../api/connections";
import type { JsonObject } from "../format/exact";
import { fromBackup, toBackup } from "./backup";

const properties = { url: {}, headers: { additionalProperties: { writeOnly: true } } };
const http = { direction: "sink", type: "http", schema: { properties } } as Connector;
const draft = (config: JsonObject) => ({ sinks: [{ id: "out", type: "http", config }] });

test("D12: a backup has no secrets, and takes their markers from the server's draft", () => {
  const backup = toBackup(draft({ url: "new", headers: { key: "hunter2" }, unknown: "hunter2" }), [http]);
  expect(JSON.stringify(backup)).not.toContain("hunter2");

  const headers = { key: { $secret: "set" } };
  expect(fromBackup(backup, draft({ url: "old", headers }))).toEqual(draft({ url: "new", headers }));
});

test("a backup never strips a saved sink of its credentials", () => {
  const sink = { id: "out", type: "http", etag: '"1"', config: { headers: { key: { $secret: "saved" } } } };
  expect(fromBackup(toBackup({ sinks: [sink] }, [http]), {})).toEqual({});
});
