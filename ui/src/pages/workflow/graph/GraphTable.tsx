import { Anchor, Stack, Text, Title } from "@mantine/core";
import type { StoreApi } from "zustand";
import { appearanceOf, appearanceLabel } from "../../../canvas/appearance";
import { useConnections } from "../../../canvas/useConnections";
import type { GraphElement } from "../../../canvas/navigation";
import { branchOf, type Graph, type GraphEdge, type GraphNode } from "../../../editor/graph";
import { count, rate } from "../../../format/numbers";
import { StackTable, type Column } from "../../../components/StackTable";
import { HealthBadge } from "../../../status/HealthBadge";
import { liveText } from "../../../text/live";
import { workflowText } from "../../../text/workflows";
import { useEdgeText, useNodeValue, ValuesProvider } from "./useValues";
import type { Values } from "./values";

const text = liveText.graph;
const strings = workflowText.graph;

/** The graph and its metrics as a table, for screen readers and narrow screens. */
export function GraphTable({
  graph,
  store,
  onOpen,
}: {
  graph: Graph;
  store: StoreApi<Values>;
  onOpen: (element: GraphElement) => void;
}) {
  const connections = useConnections(graph);
  const nodes: Column<GraphNode>[] = [
    {
      key: "id",
      label: strings.id,
      cell: (node) => (
        <Anchor component="button" type="button" size="sm" onClick={() => onOpen({ node: node.id })}>
          {node.id}
        </Anchor>
      ),
    },
    { key: "state", label: text.state, cell: (node) => <NodeHealth id={node.id} /> },
    {
      key: "what",
      label: strings.description,
      cell: (node) => appearanceLabel(appearanceOf(node, connections.get(node.id))),
    },
    { key: "figures", label: text.metrics, cell: (node) => <NodeMetrics id={node.id} /> },
  ];
  const edges: Column<GraphEdge>[] = [
    {
      key: "edge",
      label: strings.edge,
      cell: (edge) => (
        <Anchor
          component="button"
          type="button"
          size="sm"
          ta="start"
          onClick={() => onOpen({ edge: edge.id })}
        >
          {edge.source_id} → {edge.target_id}
        </Anchor>
      ),
    },
    { key: "branch", label: strings.branch, cell: (edge) => branchOf(edge) ?? "–" },
    { key: "rate", label: text.rate, cell: (edge) => <EdgeMetrics id={edge.id} /> },
  ];
  return (
    <ValuesProvider value={store}>
      <Stack gap="md">
        <section aria-label={strings.nodes}>
          <Title order={3}>{strings.nodes}</Title>
          <StackTable label={strings.nodes} rows={graph.nodes} columns={nodes} rowKey={(node) => node.id} />
        </section>
        <section aria-label={strings.edges}>
          <Title order={3}>{strings.edges}</Title>
          {graph.edges.length === 0 ? (
            <Text c="dimmed">{strings.noEdges}</Text>
          ) : (
            <StackTable label={strings.edges} rows={graph.edges} columns={edges} rowKey={(edge) => edge.id} />
          )}
        </section>
      </Stack>
    </ValuesProvider>
  );
}

function NodeHealth({ id }: { id: string }) {
  const value = useNodeValue(id);
  return value ? <HealthBadge health={value.health} /> : "–";
}

function NodeMetrics({ id }: { id: string }) {
  const value = useNodeValue(id);
  if (!value) return "–";
  const { errors, waiting } = value;
  const parts = [
    waiting === undefined ? "" : text.waiting(count(waiting)),
    errors === 0 ? "" : text.errors(count(errors)),
  ];
  return parts.filter(Boolean).join(", ") || "–";
}

function EdgeMetrics({ id }: { id: string }) {
  return useEdgeText(id, (value) => rate(value.rate)) ?? "–";
}
