import { useCallback, useEffect, useState } from "react";
import { tap } from "../../../api/tap";
import { addMessages, addCounts, EMPTY, ended, setFrozen, type Tap } from "./sample";

interface TapState {
  readonly tap: Tap;
  /** Whether the tap is connected and receiving. */
  readonly isOpen: boolean;
  readonly error: unknown;
  readonly freeze: (isFrozen: boolean) => void;
  readonly restart: () => void;
}

/** Taps an edge while the component is mounted. */
export function useTap(workflow: string, edge: string, contains: string | undefined): TapState {
  const [state, setState] = useState(EMPTY);
  const [isOpen, setOpen] = useState(false);
  const [error, setError] = useState<unknown>();
  const [attempt, setAttempt] = useState(0);

  useEffect(() => {
    const stop = new AbortController();
    const listen = async () => {
      try {
        for await (const event of tap({ workflow, edge, contains }, stop.signal)) {
          if (stop.signal.aborted) return;
          const nowMs = Date.now();
          setOpen(true);
          setState((before) => {
            if (event.kind === "messages") return addMessages(before, event.messages, nowMs);
            return event.kind === "count"
              ? addCounts(before, event.count, nowMs)
              : ended(before, event.reason);
          });
        }
        setState((before) => ended(before, before.end ?? ""));
      } catch (failure) {
        if (!stop.signal.aborted) setError(failure);
      }
    };
    void listen();
    return () => stop.abort();
  }, [workflow, edge, contains, attempt]);

  const freeze = useCallback((isFrozen: boolean) => setState((before) => setFrozen(before, isFrozen)), []);
  const restart = useCallback(() => {
    setState((before) => ({ ...EMPTY, isFrozen: before.isFrozen }));
    setError(undefined);
    setAttempt((before) => before + 1);
  }, []);
  return { tap: state, isOpen, error, freeze, restart };
}
