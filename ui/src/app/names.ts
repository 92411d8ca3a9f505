import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useCallback } from "react";
import { namesQuery, overviewQuery } from "../api/overview";

/** Returns the display name of a workflow, source or sink, falling back to its ID. */
export type NameOf = (kind: string, id: string) => string;

/** How long names are cached. */
const STALE_TIME_MS = 60_000;

export function useNameOf(): NameOf {
  const hasAll = useQueryClient().getQueryState(overviewQuery.queryKey) !== undefined;
  const { data } = useQuery({
    ...(hasAll ? overviewQuery : namesQuery),
    refetchInterval: false,
    staleTime: STALE_TIME_MS,
  });
  return useCallback(
    (kind, id) => {
      const names = { workflow: data?.workflows, source: data?.sources, sink: data?.sinks }[kind] ?? {};
      return (Object.hasOwn(names, id) && names[id]) || id;
    },
    [data],
  );
}

/** A workflow's name, or its ID if it has none. */
export const displayName = ({ id, name }: { id: string; name?: string | null }) => name || id;
