import { expect, test, vi } from "vitest";
import { parseWorkflow, saveEdit } from "../../api/workflows";
import { parseExact, type JsonObject } from "../../format/exact";
import { undeliveredCounts } from "../workflows/DeleteDialog";
import { versionLabel } from "../workflows/versionLabel";
import { curlLine, entryPoint, grpcurlLine, originOf } from "./entry-point";
import { readWorkflowSearch } from "./search";

const read = (text: string) => parseExact(text) as JsonObject;

test("a version that is saved and does not run is said in words (D4)", () => {
  expect(versionLabel(3, 2, true)).toBe("v2 live, v3 saved");
  expect(versionLabel(3, 3, true)).toBe("v3 live");
  expect(versionLabel(3, 3, false)).toBe("v3 saved, not live");
});

test("what the node adds is not edited, and numbers keep their digits (D13)", () => {
  const one = parseWorkflow(
    '{"id": "w", "etag": "4", "active": true, "nodes": [{"big": 9007199254740993}]}',
    "4",
  );
  expect(one.text).toBe('{\n  "id": "w",\n  "nodes": [\n    {\n      "big": 9007199254740993\n    }\n  ]\n}');
});

/** Mocks the server with a sequence of responses. */
function answers(...all: [status: number, body: string, etag?: string][]) {
  const asked: { method: string; etag: string | null; body: string }[] = [];
  vi.stubGlobal("fetch", async (request: Request) => {
    asked.push({
      method: request.method,
      etag: request.headers.get("If-Match"),
      body: await request.text(),
    });
    const [status, body, etag = ""] = all.shift() ?? [500, "{}"];
    return new Response(body, { status, headers: { "Content-Type": "application/json", etag } });
  });
  return asked;
}

const stale = '{"status": 412, "detail": "changed"}';
const edit = { id: "w", text: '{"mine": 1}', etag: '"1"', message: "" };

test("a save on top of another one is refused and nothing is overwritten (D2)", async () => {
  const asked = answers([412, stale], [200, '{"id": "w", "theirs": 1}', '"2"']);
  const base = parseWorkflow('{"id": "w"}', '"1"').text;
  await expect(saveEdit({ ...edit, base })).rejects.toMatchObject({ status: 412 });
  expect(asked.map((each) => each.method)).toEqual(["PUT", "GET"]);
  expect(asked[0]?.etag).toBe('"1"');
});

test("a start in between is no conflict: the edit goes on top of it, under its revision (D3)", async () => {
  const started = '{"id": "w", "active": true, "changed_by": "bob"}';
  const asked = answers([412, stale], [200, started, '"2"'], [200, '{"id": "w", "mine": 1}', '"3"']);
  const base = parseWorkflow('{"id": "w", "active": false, "changed_by": "ann"}', '"1"').text;
  expect((await saveEdit({ ...edit, base })).etag).toBe('"3"');
  expect(asked.map((each) => each.etag)).toEqual(['"1"', null, '"2"']);
  expect(asked[2]?.body).toBe('{"mine": 1}');
});

test("an entry point is read from the source; a secret is not put into the curl line (D12)", () => {
  const open = entryPoint(read('{"type": "webhook", "config": {"path": "orders"}}'));
  expect(open).toMatchObject({ path: "/api/webhooks/orders", guarded: false });
  const shut = entryPoint(
    read('{"type": "graphql", "config": {"path": "o", "api_key": {"$secret": "set"}}}'),
  );
  expect(shut && curlLine(shut, "http://h", "it's")).toBe(
    `curl -X POST 'http://h/api/graphql/o' -H 'Content-Type: application/json' -H "X-API-Key: $SECRET" -d 'it'\\''s'`,
  );
  expect(entryPoint(read('{"type": "generator", "config": {}}'))).toBeUndefined();
});

test("a gRPC source has a path though it names none, and its line carries the bytes of the message", () => {
  const entry = entryPoint({ type: "grpc", config: { api_key: { $secret: "set" } } });
  expect(entry && grpcurlLine(entry, "h:50051", "é")).toBe(
    `grpcurl -plaintext -H "x-api-key: $SECRET" -d '{"path":"/grpc/default","payload":"w6k="}' 'h:50051' hermod.source.grpc.v1.SourceService/Publish`,
  );
});

test("senders are told the address that they have for themselves", () => {
  const here = new URL("https://hermod.example:8443");
  const told = [{}, { port: 8090 }, { port: 8090, host: "[fd00::1]" }];
  expect(told.map((address) => originOf(address, here))).toEqual([
    "https://hermod.example:8443",
    "https://hermod.example:8090",
    "https://[fd00::1]:8090",
  ]);
});

test("the path of a source has one spelling, however it was pasted", () => {
  for (const path of ["orders/eu", "/orders/eu", "orders/eu/", "/api/webhooks/orders/eu"]) {
    const entry = entryPoint({ type: "webhook", config: { path } });
    expect([entry?.name, entry?.path]).toEqual(["orders/eu", "/api/webhooks/orders/eu"]);
  }
});

test("the counts of what would be lost come from the refusal", () => {
  expect(
    undeliveredCounts("workflow `a` holds 12 messages and 3 dead letters; `discard=true` gives them up"),
  ).toEqual({
    messages: 12,
    dead: 3,
  });
  expect(undeliveredCounts("workflow `a` is still stopping")).toBeUndefined();
});

test("an address that makes no sense shows the overview", () => {
  expect(readWorkflowSearch({ tab: "nonsense", from: "x", to: "3" })).toEqual({ to: 3 });
});
