import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import type { Connector } from "../../api/connections";
import type { ProblemAt } from "../../api/problem";
import { validateDraft } from "../../api/drafts";
import { locateProblems, missingAddresses } from "../../editor/problems";
import type { Graph } from "../../editor/graph";
import { printExact, without, type JsonObject } from "../../format/exact";
import { pointerSegments } from "../../format/jsonLocation";

/** Debounce delay before validating the draft. */
const DEBOUNCE_MS = 400;

/** A draft's validation errors by pointer. The server validates it, as it does on publish. */
export function useFindings(
  id: string,
  document: JsonObject,
  connectors: readonly Connector[],
  enabled: boolean,
): readonly ProblemAt[] {
  const [settled] = useDebouncedValue(document, DEBOUNCE_MS);
  // Query keys are serialized on every render, which is much cheaper for a string than for a document.
  const text = useMemo(() => printExact(without(settled, ["sample"])), [settled]);
  const { data } = useQuery({
    queryKey: ["findings", id, text],
    queryFn: async () => locateProblems(settled, (await validateDraft(id, text)).problems),
    enabled,
    placeholderData: keepPreviousData,
    retry: false,
    gcTime: 0,
    staleTime: Infinity,
  });
  return useMemo(
    () => [...missingAddresses(settled, connectors), ...(data ?? [])],
    [data, settled, connectors],
  );
}

/**
 * Maps an error pointer to its form field. The form shows a single inline condition as the first of a list.
 */
export function fieldOf(pointer: string): string {
  return pointer
    .replace(/^\/nodes\/\d+\/connector/, "")
    .replace(/^(\/nodes\/\d+\/config)\/(field|operator|value)$/, "$1/conditions/0/$2");
}

/** Error counts by node. */
export function problemsByNode(graph: Graph, problems: readonly ProblemAt[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { pointer, warning } of problems) {
    const [list, index] = pointerSegments(pointer);
    const node = list === "nodes" ? graph.nodes[Number(index)] : undefined;
    if (node && !warning) counts.set(node.id, (counts.get(node.id) ?? 0) + 1);
  }
  return counts;
}
