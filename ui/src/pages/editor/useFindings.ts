import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import type { ProblemAt } from "../../api/problem";
import { validateBundle } from "../../api/workflows";
import type { Graph } from "../../editor/graph";
import { printExact, type JsonObject } from "../../format/exact";
import { steps } from "../../format/place";

/** So long nothing has to change before the draft is checked again. */
const PAUSE_MS = 400;

/** What is missing or wrong in a draft, by its place in the document. The node decides, as it will when it is published. */
export function useFindings(document: JsonObject, enabled: boolean): readonly ProblemAt[] {
  const [settled] = useDebouncedValue(document, PAUSE_MS);
  // A key is written out at each drawing, which takes a text much less time than a document.
  const bundle = useMemo(() => printExact({ workflow: settled }), [settled]);
  const { data } = useQuery({
    queryKey: ["findings", bundle],
    queryFn: () => validateBundle(bundle),
    enabled,
    placeholderData: keepPreviousData,
    select: ofDraft,
    retry: false,
    gcTime: 0,
    staleTime: Infinity,
  });
  return data ?? NONE;
}

/** Problems as places in the draft and not in the bundle. */
const ofDraft = ({ problems }: { problems: readonly ProblemAt[] }): readonly ProblemAt[] =>
  problems.map((problem) => ({ ...problem, pointer: problem.pointer.replace(/^\/workflow(?=\/|$)/, "") }));

const NONE: readonly ProblemAt[] = [];

/** The field of a problem's place: a condition that stands alone is the first of a list in the form. */
export function fieldOf(pointer: string): string {
  return pointer.replace(/^(\/nodes\/\d+\/config)\/(field|operator|value)$/, "$1/conditions/0/$2");
}

/** How many things are missing or wrong, by node. */
export function problemsByNode(graph: Graph, problems: readonly ProblemAt[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { pointer, warning } of problems) {
    const [list, at] = steps(pointer);
    const node = list === "nodes" ? graph.nodes[Number(at)] : undefined;
    if (node && !warning) counts.set(node.id, (counts.get(node.id) ?? 0) + 1);
  }
  return counts;
}
