import { expect, test } from "vitest";
import { serverEvents } from "./events";

function streamed(...parts: (string | Uint8Array)[]): ReadableStream<Uint8Array> {
  const bytes = new TextEncoder();
  return new ReadableStream({
    start(controller) {
      for (const part of parts) controller.enqueue(typeof part === "string" ? bytes.encode(part) : part);
      controller.close();
    },
  });
}

test("reassembles split events and ignores keep-alives", async () => {
  const encoded = new TextEncoder().encode("ü");
  const stream = streamed(
    ": alive\n\nevent: messages\nda",
    "ta: [1]\n",
    "\nevent: count\ndata: ",
    encoded.slice(0, 1),
    encoded.slice(1),
    "\n\nevent: cut",
  );
  const actual = [];
  for await (const event of serverEvents(stream)) actual.push(event);
  expect(actual).toEqual([
    { name: "messages", data: "[1]" },
    { name: "count", data: "ü" },
  ]);
});
