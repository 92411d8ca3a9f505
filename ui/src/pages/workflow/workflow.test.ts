import { expect, test, vi } from "vitest";
import { parseWorkflow, saveEdit } from "../../api/workflows";
import { parseExact, type JsonObject } from "../../format/exact";
import { Problem } from "../../api/problem";
import { undeliveredCounts } from "../workflows/DeleteDialog";
import { versionLabel } from "../workflows/versionLabel";
import { entryPoint } from "./entry-point";
import { curlLine, grpcurlLine, originOf } from "./requests";
import { readWorkflowSearch } from "./search";

const read = (text: string) => parseExact(text) as JsonObject;

test("labels a version that is saved but not live (D4)", () => {
  expect(versionLabel(3, 2, true)).toBe("v2 live, v3 saved");
  expect(versionLabel(3, 3, true)).toBe("v3 live");
  expect(versionLabel(3, 3, false)).toBe("v3 saved, not live");
});

test("omits server-generated fields and keeps exact numbers (D13)", () => {
  const one = parseWorkflow(
    '{"id": "w", "etag": "4", "active": true, "nodes": [{"big": 9007199254740993}]}',
    "4",
  );
  expect(one.text).toBe('{\n  "id": "w",\n  "nodes": [\n    {\n      "big": 9007199254740993\n    }\n  ]\n}');
});

/** Mocks the server with a sequence of responses. */
function responses(...all: [status: number, body: string, etag?: string][]) {
  const requests: { method: string; etag: string | null; body: string }[] = [];
  vi.stubGlobal("fetch", async (request: Request) => {
    requests.push({
      method: request.method,
      etag: request.headers.get("If-Match"),
      body: await request.text(),
    });
    const [status, body, etag = ""] = all.shift() ?? [500, "{}"];
    return new Response(body, { status, headers: { "Content-Type": "application/json", etag } });
  });
  return requests;
}

const stale = '{"status": 412, "detail": "changed"}';
const edit = { id: "w", text: '{"mine": 1}', etag: '"1"', message: "" };

test("a conflicting save is rejected and overwrites nothing (D2)", async () => {
  const requests = responses([412, stale], [200, '{"id": "w", "theirs": 1}', '"2"']);
  const base = parseWorkflow('{"id": "w"}', '"1"').text;
  await expect(saveEdit({ ...edit, base })).rejects.toMatchObject({ status: 412 });
  expect(requests.map((request) => request.method)).toEqual(["PUT", "GET"]);
  expect(requests[0]?.etag).toBe('"1"');
});

test("a concurrent start is not a conflict, and the edit uses its revision (D3)", async () => {
  const started = '{"id": "w", "active": true, "changed_by": "bob"}';
  const requests = responses([412, stale], [200, started, '"2"'], [200, '{"id": "w", "mine": 1}', '"3"']);
  const base = parseWorkflow('{"id": "w", "active": false, "changed_by": "ann"}', '"1"').text;
  expect((await saveEdit({ ...edit, base })).etag).toBe('"3"');
  expect(requests.map((request) => request.etag)).toEqual(['"1"', null, '"2"']);
  expect(requests[2]?.body).toBe('{"mine": 1}');
});

test("reads the endpoint from the source and keeps secrets out of the curl command (D12)", () => {
  const open = entryPoint(read('{"type": "webhook", "config": {"path": "orders"}}'));
  expect(open).toMatchObject({ path: "/api/webhooks/orders", requiresSecret: false });
  const closed = entryPoint(
    read('{"type": "graphql", "config": {"path": "o", "api_key": {"$secret": "set"}}}'),
  );
  expect(closed && curlLine(closed, "http://h", "it's")).toBe(
    `curl -X POST 'http://h/api/graphql/o' -H 'Content-Type: application/json' -H "X-API-Key: $SECRET" -d 'it'\\''s'`,
  );
  expect(entryPoint(read('{"type": "generator", "config": {}}'))).toBeUndefined();
});

test("a gRPC source has a default path, and its command includes the message bytes", () => {
  const entry = entryPoint({ type: "grpc", config: { api_key: { $secret: "set" } } });
  expect(entry && grpcurlLine(entry, "h:50051", "é")).toBe(
    `grpcurl -plaintext -H "x-api-key: $SECRET" -d '{"path":"/grpc/default","payload":"w6k="}' 'h:50051' hermod.source.grpc.v1.SourceService/Publish`,
  );
});

test("shows the dedicated ingress address", () => {
  const location = new URL("https://hermod.example:8443");
  const listeners = [{}, { port: 8090 }, { port: 8090, host: "[fd00::1]" }];
  expect(listeners.map((address) => originOf(address, location))).toEqual([
    "https://hermod.example:8443",
    "https://hermod.example:8090",
    "https://[fd00::1]:8090",
  ]);
});

test("normalizes a pasted source path", () => {
  for (const path of ["orders/eu", "/orders/eu", "orders/eu/", "/api/webhooks/orders/eu"]) {
    const entry = entryPoint({ type: "webhook", config: { path } });
    expect([entry?.name, entry?.path]).toEqual(["orders/eu", "/api/webhooks/orders/eu"]);
  }
});

test("reads the undelivered counts from the fields of the delete error", () => {
  const problem = new Problem(409, { fields: { buffered: 12, dead_letters: 3 } });
  expect(undeliveredCounts(problem)).toEqual({ messages: 12, dead: 3 });
  expect(undeliveredCounts(new Problem(409, { detail: "workflow `a` is still stopping" }))).toBeUndefined();
});

test("an invalid URL state shows the overview", () => {
  expect(readWorkflowSearch({ tab: "nonsense", from: "x", to: "3" })).toEqual({ to: 3 });
});
