import { Position, type Edge, type Node, type NodeHandle } from "@xyflow/react";
import { branches, branchOf, type Graph, type GraphEdge, type GraphNode } from "../editor/graph";
import { NODE_HEIGHT, NODE_WIDTH, positionOf, type CanvasPosition } from "../editor/layout";
import { canvasText as text } from "../text/canvas";
import { appearanceOf, type NodeAppearance } from "./appearance";
import type { ConnectionsByNode } from "./useConnections";

/** A highlight style. */
export type Highlight = "bad" | "blocked";

export type BoxNode = Node<
  {
    readonly node: GraphNode;
    readonly face: NodeAppearance;
    /** The node's outputs. */
    readonly ways: readonly (string | undefined)[];
    /** Outputs that are not connected. */
    readonly open: readonly (string | undefined)[];
    tone: Highlight | undefined;
  },
  "box"
>;
export type WireEdge = Edge<{ readonly edge: GraphEdge }, "wire">;

/** The IDs of the selected nodes and edges. */
export interface Selection {
  readonly nodes: ReadonlySet<string>;
  readonly edges: ReadonlySet<string>;
}

export const EMPTY_SELECTION: Selection = { nodes: new Set(), edges: new Set() };

/** Handle size in pixels. A handle is centered on the node's border. */
const HANDLE = 10;

/** The vertical position of a branch on its node, from 0 to 1. */
export function branchHeight(index: number, branchCount: number): number {
  return (index + 1) / (branchCount + 1);
}

/** A node's handles. Computed instead of measured, so that nothing shifts after the first frame. */
function handles(all: readonly (string | undefined)[], height: number): NodeHandle[] {
  const size = { width: HANDLE, height: HANDLE };
  return [
    {
      type: "target",
      position: Position.Left,
      id: null,
      x: -HANDLE / 2,
      y: height / 2 - HANDLE / 2,
      ...size,
    },
    ...all.map((branch, index): NodeHandle => ({
      type: "source",
      position: Position.Right,
      id: branch ?? null,
      x: NODE_WIDTH - HANDLE / 2,
      y: height * branchHeight(index, all.length) - HANDLE / 2,
      ...size,
    })),
  ];
}

/** Input for building React Flow nodes. */
export interface FlowInput {
  readonly graph: Graph;
  readonly ends: ConnectionsByNode;
  readonly selected: ReadonlySet<string>;
  /** Positions of the nodes being dragged. */
  readonly moving: ReadonlyMap<string, CanvasPosition>;
  /** The only node in the tab order. */
  readonly entry: string | undefined;
  readonly height?: number;
  readonly tone?: ((id: string) => Highlight | undefined) | undefined;
}

/** Builds React Flow nodes from a graph with positions. */
export function boxes(drawn: FlowInput): BoxNode[] {
  const { graph, ends, selected, moving, entry, height = NODE_HEIGHT, tone } = drawn;
  const next = new Map<string, GraphEdge[]>();
  for (const edge of graph.edges) {
    const existing = next.get(edge.source_id);
    if (existing) existing.push(edge);
    else next.set(edge.source_id, [edge]);
  }
  return graph.nodes.map((node) => {
    const { id } = node;
    const face = appearanceOf(node, ends.get(id));
    const leaving = next.get(id) ?? [];
    const taken = leaving.map(branchOf);
    const ways = branches(node, leaving);
    return {
      id,
      type: "box",
      position: moving.get(id) ?? positionOf(node) ?? { x: 0, y: 0 },
      data: { node, face, ways, open: ways.filter((each) => !taken.includes(each)), tone: tone?.(id) },
      selected: selected.has(id),
      width: NODE_WIDTH,
      height,
      measured: { width: NODE_WIDTH, height },
      handles: handles(ways, height),
      ariaLabel: text.heard(
        face.kind,
        id,
        face.line,
        leaving.map((edge) => edge.target_id),
      ),
      domAttributes: { tabIndex: id === entry ? 0 : -1, "aria-roledescription": text.node },
      ariaRole: "group",
    };
  });
}

/** Builds React Flow edges. */
export function wires(
  graph: Graph,
  selected: ReadonlySet<string>,
  tone: ((id: string) => Highlight | undefined) | undefined,
): WireEdge[] {
  const nodes = new Map(graph.nodes.map((node) => [node.id, node]));
  return graph.edges.flatMap((edge) => {
    const [from, to] = [nodes.get(edge.source_id), nodes.get(edge.target_id)];
    if (!from || !to) return [];
    const branch = branches(from, [edge]).find((each) => each === branchOf(edge));
    return {
      id: edge.id,
      type: "wire",
      source: from.id,
      target: to.id,
      sourceHandle: branch ?? null,
      selected: selected.has(edge.id),
      className: tone?.(edge.id) ?? "",
      data: { edge },
      ariaLabel: text.wire(from.id, branch, to.id),
      ariaRole: "group",
      domAttributes: { tabIndex: -1, "aria-roledescription": text.edge },
    };
  });
}

const sameTexts = (one: readonly unknown[], other: readonly unknown[]) =>
  one.length === other.length && one.every((each, index) => each === other[index]);

function sameBox(one: BoxNode, other: BoxNode): boolean {
  return (
    one.data.node === other.data.node &&
    one.selected === other.selected &&
    one.position.x === other.position.x &&
    one.position.y === other.position.y &&
    one.height === other.height &&
    one.ariaLabel === other.ariaLabel &&
    one.domAttributes?.tabIndex === other.domAttributes?.tabIndex &&
    one.data.tone === other.data.tone &&
    one.data.face.icon === other.data.face.icon &&
    sameTexts(one.data.open, other.data.open)
  );
}

function sameWire(one: WireEdge, other: WireEdge): boolean {
  return (
    one.data?.edge === other.data?.edge &&
    one.className === other.className &&
    one.selected === other.selected &&
    one.sourceHandle === other.sourceHandle &&
    one.ariaLabel === other.ariaLabel
  );
}

/** Reuses unchanged objects, so that only changed elements re-render. */
function kept<T extends { readonly id: string }>(
  before: readonly T[],
  next: readonly T[],
  same: (one: T, other: T) => boolean,
): T[] {
  const previousById = new Map(before.map((each) => [each.id, each]));
  return next.map((each) => {
    const old = previousById.get(each.id);
    return old && same(old, each) ? old : each;
  });
}

export const reuseBoxes = (before: readonly BoxNode[], next: readonly BoxNode[]) =>
  kept(before, next, sameBox);
export const reuseWires = (before: readonly WireEdge[], next: readonly WireEdge[]) =>
  kept(before, next, sameWire);
