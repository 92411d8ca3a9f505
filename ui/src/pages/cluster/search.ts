import { stringParam } from "../../app/searchParams";
import { historySearch, type HistorySearch } from "../../history/range";

/** The page's URL state. */
export interface ClusterSearch extends HistorySearch {
  /** The leases page number. Omitted for the first page. */
  readonly leases?: number;
  /** The node whose history is shown. Unset means all nodes. */
  readonly node?: string;
}

/** Parses the URL state, ignoring invalid values. */
export function clusterSearch(search: Record<string, unknown>): ClusterSearch {
  const leases = Number(search["leases"]);
  return {
    ...(Number.isSafeInteger(leases) && leases > 1 ? { leases } : {}),
    ...stringParam(search, "node"),
    ...historySearch(search),
  };
}
