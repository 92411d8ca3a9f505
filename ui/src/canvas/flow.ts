import { Position, type Edge, type Node, type NodeHandle } from "@xyflow/react";
import { branches, branchOf, type Graph, type GraphEdge, type GraphNode } from "../editor/graph";
import { NODE_HEIGHT, NODE_WIDTH, positionOf, type CanvasPosition } from "../editor/layout";
import { canvasText as text } from "../text/canvas";
import { appearanceOf, type NodeAppearance } from "./appearance";
import type { ConnectionsByNode } from "./useConnections";

/** A highlight style. */
export type Highlight = "error" | "blocked";

export type FlowNode = Node<
  {
    readonly node: GraphNode;
    readonly appearance: NodeAppearance;
    /** The node's outputs. */
    readonly outputs: readonly (string | undefined)[];
    /** Outputs that are not connected. */
    readonly unconnected: readonly (string | undefined)[];
    highlight: Highlight | undefined;
  },
  "box"
>;
export type FlowEdge = Edge<{ readonly edge: GraphEdge }, "wire">;

/** Handle size in pixels. A handle is centered on the node's border. */
const HANDLE_SIZE = 10;

/** The vertical position of a branch on its node, from 0 to 1. */
export function branchHeight(index: number, branchCount: number): number {
  return (index + 1) / (branchCount + 1);
}

/** A node's handles. Computed instead of measured, so that nothing shifts after the first frame. */
function handles(outputs: readonly (string | undefined)[], height: number): NodeHandle[] {
  const size = { width: HANDLE_SIZE, height: HANDLE_SIZE };
  return [
    {
      type: "target",
      position: Position.Left,
      id: null,
      x: -HANDLE_SIZE / 2,
      y: height / 2 - HANDLE_SIZE / 2,
      ...size,
    },
    ...outputs.map((branch, index): NodeHandle => ({
      type: "source",
      position: Position.Right,
      id: branch ?? null,
      x: NODE_WIDTH - HANDLE_SIZE / 2,
      y: height * branchHeight(index, outputs.length) - HANDLE_SIZE / 2,
      ...size,
    })),
  ];
}

/** Input for building React Flow nodes. */
export interface FlowInput {
  readonly graph: Graph;
  readonly connections: ConnectionsByNode;
  readonly selected: ReadonlySet<string>;
  /** Positions of the nodes being dragged. */
  readonly dragPositions: ReadonlyMap<string, CanvasPosition>;
  /** The only node in the tab order. */
  readonly tabStop: string | undefined;
  readonly height?: number;
  readonly highlight?: ((id: string) => Highlight | undefined) | undefined;
}

/** Builds React Flow nodes from a graph with positions. */
export function toFlowNodes(input: FlowInput): FlowNode[] {
  const { graph, connections, selected, dragPositions, tabStop, height = NODE_HEIGHT, highlight } = input;
  const next = new Map<string, GraphEdge[]>();
  for (const edge of graph.edges) {
    const existing = next.get(edge.source_id);
    if (existing) existing.push(edge);
    else next.set(edge.source_id, [edge]);
  }
  return graph.nodes.map((node) => {
    const { id } = node;
    const appearance = appearanceOf(node, connections.get(id));
    const outgoing = next.get(id) ?? [];
    const connected = outgoing.map(branchOf);
    const outputs = branches(node, outgoing);
    return {
      id,
      type: "box",
      position: dragPositions.get(id) ?? positionOf(node) ?? { x: 0, y: 0 },
      data: {
        node,
        appearance,
        outputs,
        unconnected: outputs.filter((output) => !connected.includes(output)),
        highlight: highlight?.(id),
      },
      selected: selected.has(id),
      width: NODE_WIDTH,
      height,
      measured: { width: NODE_WIDTH, height },
      handles: handles(outputs, height),
      ariaLabel: text.nodeLabel(
        appearance.kind,
        id,
        appearance.description,
        outgoing.map((edge) => edge.target_id),
      ),
      domAttributes: { tabIndex: id === tabStop ? 0 : -1, "aria-roledescription": text.node },
      ariaRole: "group",
    };
  });
}

/** Builds React Flow edges. */
export function toFlowEdges(
  graph: Graph,
  selected: ReadonlySet<string>,
  highlight: ((id: string) => Highlight | undefined) | undefined,
): FlowEdge[] {
  const nodes = new Map(graph.nodes.map((node) => [node.id, node]));
  return graph.edges.flatMap((edge) => {
    const [from, to] = [nodes.get(edge.source_id), nodes.get(edge.target_id)];
    if (!from || !to) return [];
    const branch = branches(from, [edge]).find((item) => item === branchOf(edge));
    return {
      id: edge.id,
      type: "wire",
      source: from.id,
      target: to.id,
      sourceHandle: branch ?? null,
      selected: selected.has(edge.id),
      className: highlight?.(edge.id) ?? "",
      data: { edge },
      ariaLabel: text.edgeLabel(from.id, branch, to.id),
      ariaRole: "group",
      domAttributes: { tabIndex: -1, "aria-roledescription": text.edge },
    };
  });
}

const sameItems = (a: readonly unknown[], b: readonly unknown[]) =>
  a.length === b.length && a.every((item, index) => item === b[index]);

function sameNode(a: FlowNode, b: FlowNode): boolean {
  return (
    a.data.node === b.data.node &&
    a.selected === b.selected &&
    a.position.x === b.position.x &&
    a.position.y === b.position.y &&
    a.height === b.height &&
    a.ariaLabel === b.ariaLabel &&
    a.domAttributes?.tabIndex === b.domAttributes?.tabIndex &&
    a.data.highlight === b.data.highlight &&
    a.data.appearance.icon === b.data.appearance.icon &&
    sameItems(a.data.unconnected, b.data.unconnected)
  );
}

function sameEdge(a: FlowEdge, b: FlowEdge): boolean {
  return (
    a.data?.edge === b.data?.edge &&
    a.className === b.className &&
    a.selected === b.selected &&
    a.sourceHandle === b.sourceHandle &&
    a.ariaLabel === b.ariaLabel
  );
}

/** Reuses unchanged objects, so that only changed elements re-render. */
function reuseUnchanged<T extends { readonly id: string }>(
  before: readonly T[],
  next: readonly T[],
  same: (a: T, b: T) => boolean,
): T[] {
  const previousById = new Map(before.map((item) => [item.id, item]));
  return next.map((item) => {
    const old = previousById.get(item.id);
    return old && same(old, item) ? old : item;
  });
}

export const reuseNodes = (before: readonly FlowNode[], next: readonly FlowNode[]) =>
  reuseUnchanged(before, next, sameNode);
export const reuseEdges = (before: readonly FlowEdge[], next: readonly FlowEdge[]) =>
  reuseUnchanged(before, next, sameEdge);
