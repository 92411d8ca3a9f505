import { expect, test } from "vitest";
import type { RetainedMessage } from "../../../api/messages";
import { listedRange } from "./sequences";

const message = (seq: number, more: Partial<RetainedMessage> = {}): RetainedMessage => ({
  node: "n1",
  epoch: 7,
  seq,
  message: { id: `m${seq}`, operation: "event", payload: "{}" },
  ...more,
});

test("resends only messages on the node that runs the workflow", () => {
  expect(listedRange([message(9), message(4), message(70, { node: "n2" })], "n1")).toEqual({
    epoch: 7,
    from: 4,
    until: 10,
  });
  expect(listedRange([message(9)], "n3")).toBeUndefined();
});
