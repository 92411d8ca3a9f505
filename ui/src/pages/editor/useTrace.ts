import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { api, rawBody, data, csrfHeader } from "../../api/client";
import { asProblem, Problem, type ProblemAt } from "../../api/problem";
import { withoutInvalidNodes, type Trace } from "../../editor/trace";
import { printExact, type JsonObject } from "../../format/exact";
import type { Sample } from "./sample";

export interface TraceResult {
  readonly trace: Trace;
  /** Why some steps could not be traced. */
  readonly problems: readonly ProblemAt[];
}

/** Debounce delay before tracing again. */
const DEBOUNCE_MS = 120;

const requestTrace = (document: JsonObject, payload: string, signal: AbortSignal) => {
  const { nodes = [], edges = [] } = document;
  const body = printExact({ workflow: { nodes, edges }, message: { payload } });
  return data(api.POST("/api/workflows/trace", { params: csrfHeader, ...rawBody(body), signal }));
};

async function traceValidSteps(
  document: JsonObject,
  payload: string,
  signal: AbortSignal,
): Promise<TraceResult> {
  const problems: ProblemAt[] = [];
  // One step's error can mask the next step's.
  for (let rest = document; ;) {
    try {
      return { trace: await requestTrace(rest, payload, signal), problems };
    } catch (error) {
      const { errors } = asProblem(error);
      const reduced = error instanceof Problem ? withoutInvalidNodes(rest, errors) : undefined;
      if (!reduced) throw error;
      problems.push(...errors);
      rest = reduced;
    }
  }
}

/** Traces the sample through the current draft shortly after each change. */
export function useTrace(document: JsonObject, sample: Sample, enabled: boolean) {
  const [settled] = useDebouncedValue(document, DEBOUNCE_MS);
  const [payload] = useDebouncedValue(sample.payload, DEBOUNCE_MS);
  return useQuery({
    queryKey: ["trace", settled["nodes"], settled["edges"], payload],
    queryFn: ({ signal }) => traceValidSteps(settled, payload, signal),
    enabled,
    placeholderData: keepPreviousData,
    retry: false,
    gcTime: 0,
    staleTime: Infinity,
  });
}
