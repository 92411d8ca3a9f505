/** A server-sent event. */
export interface ServerEvent {
  readonly name: string;
  readonly data: string;
}

function read(block: string): ServerEvent | undefined {
  const lines = block.split("\n").map((line) => /^(event|data): ?(.*)$/.exec(line));
  const data = lines.filter((line) => line?.[1] === "data").map((line) => line?.[2] ?? "");
  // Comments are only keep-alives.
  if (data.length === 0) return undefined;
  return { name: lines.find((line) => line?.[1] === "event")?.[2] ?? "message", data: data.join("\n") };
}

/**
 * Reads server-sent events from a response. Unlike `EventSource`, it does not reconnect when the server ends
 * the stream.
 */
export async function* serverEvents(stream: ReadableStream<Uint8Array>): AsyncGenerator<ServerEvent> {
  const reader = stream.getReader();
  const text = new TextDecoder();
  let rest = "";
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      const blocks = (rest + text.decode(value, { stream: true })).split("\n\n");
      rest = blocks.pop() ?? "";
      for (const block of blocks) {
        const event = read(block);
        if (event) yield event;
      }
    }
  } finally {
    await reader.cancel();
  }
}
