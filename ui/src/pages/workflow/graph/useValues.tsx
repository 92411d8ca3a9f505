import { createContext, use, useEffect, useMemo, useState } from "react";
import { createStore, useStore, type StoreApi } from "zustand";
import type { Workflow } from "../../../api/workflows";
import { useNow } from "../../../app/clock";
import { useLive } from "../../../app/live";
import type { Graph } from "../../../editor/graph";
import {
  reuseValues,
  NO_VALUES,
  indexGraph,
  valuesOf,
  type EdgeValue,
  type NodeValue,
  type Values,
} from "./values";

const ValuesContext = createContext<StoreApi<Values>>(createStore(() => NO_VALUES));

/** Provides live values to canvas overlays. */
export const ValuesProvider = ValuesContext.Provider;

/** Creates the value store for one canvas. `Feed` updates it. */
export function useValuesStore(): StoreApi<Values> {
  const [store] = useState(() => createStore<Values>(() => NO_VALUES));
  return store;
}

/**
 * Writes status updates to the store. It is separate from the canvas, so that updates do not re-render the
 * canvas.
 */
export function Feed({
  store,
  graph,
  workflow: { id, active, status },
}: {
  store: StoreApi<Values>;
  graph: Graph;
  workflow: Workflow;
}) {
  const indexed = useMemo(() => indexGraph(graph), [graph]);
  const metrics = useLive((live) => live.metricsByWorkflow[id]);
  const nowMs = useNow();
  useEffect(() => {
    const input = { active, status: metrics?.status ?? status, metrics, nowMs };
    store.setState((before) => reuseValues(before, valuesOf(indexed, input)), true);
  }, [store, indexed, active, status, metrics, nowMs]);
  return null;
}

/** One step's value. Re-renders only when that value changes. */
export function useNodeValue(id: string): NodeValue | undefined {
  return useStore(use(ValuesContext), (values) => values.nodes.get(id));
}

/** An edge's label. Rates fluctuate constantly, so it re-renders only when the text changes. */
export function useEdgeText(id: string, format: (value: EdgeValue) => string): string | undefined {
  return useStore(use(ValuesContext), ({ edges }) => {
    const value = edges.get(id);
    return value && format(value);
  });
}
