import type { Schemas } from "../../api/client";

/** Timeout for capturing a live message. */
const WAIT_MS = 10_000;

/** Captures the next message on an edge of the live version; `undefined` on timeout. */
export function liveSample(workflow: string, edge: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const query = new URLSearchParams({ edge }).toString();
    const tap = new EventSource(`/api/workflows/${encodeURIComponent(workflow)}/tap?${query}`);
    const end = (payload: string | undefined) => {
      clearTimeout(timer);
      tap.close();
      resolve(payload);
    };
    const timer = setTimeout(() => end(undefined), WAIT_MS);
    tap.addEventListener("messages", (event) => {
      const [first] = JSON.parse(event.data as string) as Schemas["TappedMessage"][];
      if (first) end(first.message.payload);
    });
    tap.onerror = () => end(undefined);
  });
}
