import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { api, rawBody, data, csrfHeader } from "../../api/client";
import { asProblem, Problem, type ProblemAt } from "../../api/problem";
import { withoutInvalidNodes, type Trace } from "../../editor/trace";
import { printExact, type JsonObject } from "../../format/exact";
import type { Sample } from "./sample";

export interface Traced {
  readonly trace: Trace;
  /** Why some steps could not be traced. */
  readonly problems: readonly ProblemAt[];
}

/** Debounce delay before tracing again. */
const PAUSE_MS = 120;

const follow = (document: JsonObject, payload: string, signal: AbortSignal) => {
  const { nodes = [], edges = [] } = document;
  const body = printExact({ workflow: { nodes, edges }, message: { payload } });
  return data(api.POST("/api/workflows/trace", { params: csrfHeader, ...rawBody(body), signal }));
};

async function traced(document: JsonObject, payload: string, signal: AbortSignal): Promise<Traced> {
  const problems: ProblemAt[] = [];
  // One step's error can mask the next step's.
  for (let rest = document; ;) {
    try {
      return { trace: await follow(rest, payload, signal), problems };
    } catch (error) {
      const { at } = asProblem(error);
      const less = error instanceof Problem ? withoutInvalidNodes(rest, at) : undefined;
      if (!less) throw error;
      problems.push(...at);
      rest = less;
    }
  }
}

/** Traces the sample through the current draft shortly after each change. */
export function useTrace(document: JsonObject, sample: Sample, enabled: boolean) {
  const [settled] = useDebouncedValue(document, PAUSE_MS);
  const [payload] = useDebouncedValue(sample.payload, PAUSE_MS);
  return useQuery({
    queryKey: ["trace", settled["nodes"], settled["edges"], payload],
    queryFn: ({ signal }) => traced(settled, payload, signal),
    enabled,
    placeholderData: keepPreviousData,
    retry: false,
    gcTime: 0,
    staleTime: Infinity,
  });
}
