import { expect, test } from "vitest";
import type { DeadLetter } from "../../../api/deadLetters";
import { sampleOf, viewOf } from "./sample";

const deadLetter: DeadLetter = {
  node: "n1",
  seq: 3,
  message_id: "m1",
  reason: "422",
  kind: "rejected",
  origin: { at: "sink", id: "file" },
  sinks: ["file"],
  attempts: 1,
  at_ms: 0,
  state: "open",
};

test("a dead letter's payload is traced unchanged (D13)", () => {
  const payload = '{"b": 9007199254740993, "a": 1E400}';
  const message = {
    id: "m1",
    operation: "update",
    key: "7",
    payload: { b: 9007199254740992 },
    metadata: { path: "in" },
  };
  const view = viewOf({ ...deadLetter, message, content: { payload } });
  expect(view).toEqual({ id: "m1", operation: "update", key: "7", metadata: { path: "in" }, payload });
  expect(view && sampleOf({ ...view, at_ms: 5, truncated: 1 })).toEqual(view);
});

test("a dead letter without a message cannot be traced", () => {
  expect(viewOf(deadLetter)).toBeUndefined();
});
