import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import type { Side } from "../api/connections";
import { overviewQuery } from "../api/overview";
import { usageById, type ConnectionUsage } from "../status/connectionUsage";
import { useNow } from "./clock";
import { useLive } from "./live";

/** The latest status of sources or sinks in each workflow that uses them; `undefined` until loaded. */
export function useConnectionUsage(side: Side): ReadonlyMap<string, readonly ConnectionUsage[]> | undefined {
  const { data: overview } = useQuery(overviewQuery);
  const metricsByWorkflow = useLive((live) => live.metricsByWorkflow);
  const asOfMs = useLive((live) => live.asOfMs);
  const now = useNow();
  const nowMs = asOfMs ?? now;
  return useMemo(() => {
    const statuses = overview?.data.flatMap(
      ({ id, status }) => metricsByWorkflow[id]?.status ?? status ?? [],
    );
    return statuses && usageById(side, statuses, nowMs);
  }, [side, overview, metricsByWorkflow, nowMs]);
}
