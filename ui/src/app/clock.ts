import { useSyncExternalStore } from "react";
import { create } from "zustand";
import { persist } from "zustand/middleware";
import type { Zone } from "../format/time";

/** The time zone used to display all timestamps. */
export const useZone = create<{ zone: Zone; setZone: (zone: Zone) => void }>()(
  persist((set) => ({ zone: "local", setZone: (zone) => set({ zone }) }), { name: "hermod-zone" }),
);

const listeners = new Set<() => void>();
let now = Date.now();
let timer: ReturnType<typeof setInterval> | undefined;

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  timer ??= setInterval(() => {
    now = Date.now();
    for (const listener of listeners) listener();
  }, 1000);
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0) {
      clearInterval(timer);
      timer = undefined;
    }
  };
}

/** The current time, updated every second by one shared timer. */
export function useNow(): number {
  return useSyncExternalStore(subscribe, () => now);
}

/** Derives a value from the current time, and re-renders only when the value changes. */
export function useNowSelector<T extends string | number | undefined>(select: (nowMs: number) => T): T {
  return useSyncExternalStore(subscribe, () => select(now));
}
