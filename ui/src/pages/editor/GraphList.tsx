import { Anchor, Button, Group, Stack } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import type { ProblemAt } from "../../api/problem";
import type { EditHandlers } from "../../canvas/context";
import { appearanceOf, appearanceLabel } from "../../canvas/appearance";
import { useConnections } from "../../canvas/useConnections";
import type { GraphElement } from "../../canvas/navigation";
import { branches, branchOf, type Graph, type GraphEdge, type GraphNode } from "../../editor/graph";
import type { Guarantee } from "../../editor/guarantee";
import { StackTable, type Column } from "../../components/StackTable";
import { canvasText } from "../../text/canvas";
import { editorText } from "../../text/editor";
import { workflowText } from "../../text/workflows";
import { problemsByNode } from "./useFindings";

const text = workflowText.graph;
const strings = editorText.tool;

/** A button large enough for touch. */
function Add({
  label,
  onAdd,
  children,
}: {
  label: string;
  onAdd: (anchor: DOMRect) => void;
  children: string;
}) {
  return (
    <Button
      variant="default"
      size="sm"
      mih={44}
      leftSection={<IconPlus size={16} aria-hidden />}
      aria-label={label}
      onClick={(event) => onAdd(event.currentTarget.getBoundingClientRect())}
    >
      {children}
    </Button>
  );
}

/** The graph as a table, for narrow screens. */
export function GraphList({
  graph,
  problems,
  guarantees,
  onOpen,
  onAdd,
}: {
  graph: Graph;
  problems: readonly ProblemAt[];
  guarantees: ReadonlyMap<string, Guarantee>;
  onOpen: (element: GraphElement) => void;
  /** Called to add a step; `undefined` for read-only users. */
  onAdd: EditHandlers["onAdd"] | undefined;
}) {
  const errorCounts = problemsByNode(graph, problems);
  const connections = useConnections(graph);
  const link = (label: string, element: GraphElement) => (
    <Anchor component="button" type="button" ta="start" onClick={() => onOpen(element)}>
      {label}
    </Anchor>
  );
  const nodes: Column<GraphNode>[] = [
    {
      key: "id",
      label: text.id,
      cell: ({ id }) => (
        <span>
          {errorCounts.has(id) && "✕ "}
          {link(id, { node: id })}
        </span>
      ),
    },
    {
      key: "what",
      label: text.description,
      cell: (node) => appearanceLabel(appearanceOf(node, connections.get(node.id))),
    },
  ];
  const edges: Column<GraphEdge>[] = [
    {
      key: "edge",
      label: text.edge,
      cell: ({ id, source_id, target_id }) => link(`${source_id} → ${target_id}`, { edge: id }),
    },
    { key: "branch", label: text.branch, cell: (edge) => branchOf(edge) ?? "–" },
    { key: "promise", label: text.guarantee, cell: ({ id }) => guarantees.get(id)?.short ?? "–" },
  ];
  if (onAdd) {
    nodes.push({
      key: "add",
      label: strings.add,
      hideHeader: true,
      cell: (node) => (
        <Group gap="xs">
          {branches(node).map((branch) => (
            <Add
              key={branch ?? ""}
              label={canvasText.addAfter(node.id, branch)}
              onAdd={(anchor) => onAdd({ from: node.id, branch }, anchor)}
            >
              {branch ?? strings.add}
            </Add>
          ))}
        </Group>
      ),
    });
    edges.push({
      key: "add",
      label: strings.add,
      hideHeader: true,
      cell: ({ id, source_id, target_id }) => (
        <Add label={canvasText.insert(source_id, target_id)} onAdd={(anchor) => onAdd({ edge: id }, anchor)}>
          {strings.add}
        </Add>
      ),
    });
  }
  return (
    <Stack gap="md">
      {graph.nodes.length > 0 && (
        <StackTable label={text.nodes} rows={graph.nodes} columns={nodes} rowKey={({ id }) => id} />
      )}
      {graph.edges.length > 0 && (
        <StackTable label={text.edges} rows={graph.edges} columns={edges} rowKey={({ id }) => id} />
      )}
    </Stack>
  );
}
