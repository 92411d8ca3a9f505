import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import type { Side } from "../api/connections";
import { overviewQuery } from "../api/overview";
import { usesOf, type Use } from "../status/ends";
import { useNow } from "./clock";
import { useLive } from "./live";

/** The latest status of sources or sinks in each workflow that uses them; `undefined` until loaded. */
export function useUses(side: Side): ReadonlyMap<string, readonly Use[]> | undefined {
  const { data: overview } = useQuery(overviewQuery);
  const pulses = useLive((live) => live.pulses);
  const asOfMs = useLive((live) => live.asOfMs);
  const now = useNow();
  const nowMs = asOfMs ?? now;
  return useMemo(() => {
    const statuses = overview?.data.flatMap(({ id, status }) => pulses[id]?.status ?? status ?? []);
    return statuses && usesOf(side, statuses, nowMs);
  }, [side, overview, pulses, nowMs]);
}
