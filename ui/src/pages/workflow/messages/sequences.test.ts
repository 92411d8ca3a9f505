import { expect, test } from "vitest";
import type { RetainedMessage } from "../../../api/messages";
import type { Status } from "../../../status/states";
import { listedRange, pendingSinks } from "./sequences";

const message = (seq: number, more: Partial<RetainedMessage> = {}): RetainedMessage => ({
  node: "n1",
  epoch: 7,
  seq,
  message: { id: `m${seq}`, operation: "event", payload: "{}" },
  ...more,
});
const sink = (id: string, next: number) => ({ id, type: "file", next, backlog: 0, lagging: false });
const status: Status = {
  workflow: "w",
  state: "running",
  node: "n1",
  epoch: 7,
  at_ms: 1,
  sinks: [sink("a", 5), sink("b", 3)],
};

test("a message is waiting for the sinks whose cursors have not passed it", () => {
  expect(pendingSinks(message(2), status)).toEqual([]);
  expect(pendingSinks(message(3), status)).toEqual(["b"]);
  expect(pendingSinks(message(5), status)).toEqual(["a", "b"]);
});

test("sequence numbers from another run are not compared with current cursors", () => {
  expect(pendingSinks(message(2, { epoch: 6 }), status)).toBeUndefined();
  expect(pendingSinks(message(2, { node: "n2" }), status)).toBeUndefined();
});

test("resends only messages on the node that runs the workflow", () => {
  expect(listedRange([message(9), message(4), message(70, { node: "n2" })], "n1")).toEqual({
    from: 4,
    until: 10,
  });
  expect(listedRange([message(9)], "n3")).toBeUndefined();
});
