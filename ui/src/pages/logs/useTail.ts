import { useCallback, useEffect, useState } from "react";
import { logStream, readLogs, type LogFilter, type LogLine } from "../../api/logs";
import { addLines, applyCatchUp, EMPTY, paused, resumed, type Tail } from "./tail";

interface TailState {
  readonly tail: Tail;
  /** Whether the first lines have loaded. */
  readonly isLoaded: boolean;
  readonly error: unknown;
  /** When the stream disconnected, in Unix milliseconds. */
  readonly disconnectedAtMs: number | undefined;
  readonly pause: () => void;
  readonly resume: () => void;
  readonly reload: () => void;
}

/** Reconnect delay after an error response. */
const RECONNECT_MS = 3_000;

/** Tails the node's log over a dedicated stream that closes on unmount. */
export function useTail({ level, workflow }: LogFilter): TailState {
  const [tail, setTail] = useState(EMPTY);
  const [isLoaded, setLoaded] = useState(false);
  const [error, setError] = useState<unknown>();
  const [disconnectedAtMs, setLostAtMs] = useState<number>();
  const [attempt, setAttempt] = useState(0);
  const reload = useCallback(() => {
    setTail((before) => ({ ...EMPTY, isFollowing: before.isFollowing }));
    setLoaded(false);
    setAttempt((before) => before + 1);
  }, []);

  useEffect(() => {
    const filter = {
      ...(level === undefined ? {} : { level }),
      ...(workflow === undefined ? {} : { workflow }),
    };
    let isClosed = false;
    let source: EventSource | undefined;
    let timer: ReturnType<typeof setTimeout> | undefined;

    // The stream opens before this request, so lines logged in between are duplicated instead of lost.
    const poll = async () => {
      try {
        const response = await readLogs(filter, 0);
        if (isClosed) return;
        setTail((before) => applyCatchUp(before, response));
        setError(undefined);
        setLoaded(true);
      } catch (failure) {
        if (!isClosed) setError(failure);
      }
    };
    const open = () => {
      source = new EventSource(logStream(filter));
      source.onopen = () => {
        setLostAtMs(undefined);
        void poll();
      };
      source.onerror = () => {
        setLostAtMs((before) => before ?? Date.now());
        // An error response closes the stream permanently. The request reveals the reason.
        if (source?.readyState !== EventSource.CLOSED) return;
        void poll();
        timer = setTimeout(open, RECONNECT_MS);
      };
      source.addEventListener("logs", (event: MessageEvent<string>) => {
        const lines = JSON.parse(event.data) as LogLine[];
        setTail((before) => addLines(before, lines));
      });
      source.addEventListener("missed", (event: MessageEvent<string>) => {
        const missed = JSON.parse(event.data) as number;
        setTail((before) => ({ ...before, missed: before.missed + missed }));
      });
    };
    open();
    return () => {
      isClosed = true;
      clearTimeout(timer);
      source?.close();
    };
  }, [level, workflow, attempt]);

  const pause = useCallback(() => setTail(paused), []);
  const resume = useCallback(() => setTail(resumed), []);
  return { tail, isLoaded, error, disconnectedAtMs, pause, resume, reload };
}
