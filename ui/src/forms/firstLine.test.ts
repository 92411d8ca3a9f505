import { expect, test } from "vitest";
import { firstLine } from "./firstLine";

test("a line of help ends with the first sentence that says enough", () => {
  expect(firstLine("The name of the queue, of letters and digits. It must be unique.")).toBe(
    "The name of the queue, of letters and digits.",
  );
  expect(firstLine("The host. It may be an address, as in 10.0.0.1. `port` follows.")).toBe(
    "The host. It may be an address, as in 10.0.0.1.",
  );
});
