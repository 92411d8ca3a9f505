import { isObject, member, scalar, type Json, type JsonObject } from "../format/exact";
import { freeId } from "../format/id";
import { canvasText } from "../text/canvas";

/** A node in the workflow document. Unknown fields are preserved. */
export interface GraphNode extends JsonObject {
  readonly id: string;
  readonly type: string;
  readonly ref_id?: string;
  readonly config?: JsonObject;
}

export interface GraphEdge extends JsonObject {
  readonly id: string;
  readonly source_id: string;
  readonly target_id: string;
  readonly config?: JsonObject;
}

export interface Graph {
  readonly nodes: readonly GraphNode[];
  readonly edges: readonly GraphEdge[];
}

/** A node to be added, with its preferred ID. */
export type NewNode = JsonObject & { readonly type: string; readonly id?: string };

const list = (value: Json | undefined) => (Array.isArray(value) ? value : []);
const hasStrings = (value: Json, ...names: string[]): value is JsonObject =>
  isObject(value) && names.every((name) => typeof value[name] === "string");
const isNode = (value: Json): value is GraphNode => hasStrings(value, "id", "type");
const isEdge = (value: Json): value is GraphEdge => hasStrings(value, "id", "source_id", "target_id");

/** The default ID of an edge. The server uses the same ID for its counters. */
const defaultEdgeId = (from: string, branch: string | undefined, to: string) =>
  branch === undefined ? `${from}-${to}` : `${from}-${branch}-${to}`;

/** Gives an edge its default ID if the document has none. */
export function withDefaultId(edge: Json): Json {
  if (!isObject(edge) || edge["id"]) return edge;
  return { ...edge, id: defaultEdgeId(scalar(edge["source_id"]), branchOf(edge), scalar(edge["target_id"])) };
}

/** Extracts the graph from a workflow document. */
export function graphOf(document: JsonObject): Graph {
  return {
    nodes: list(document["nodes"]).filter(isNode),
    edges: list(document["edges"]).map(withDefaultId).filter(isEdge),
  };
}

/** Entries that are not valid nodes or edges and cannot be rendered. */
export function invalidEntries(document: JsonObject): string[] {
  const invalidPointers = (name: "nodes" | "edges", isValid: (value: Json) => boolean) =>
    list(document[name]).flatMap((value, index) => (isValid(value) ? [] : [`/${name}/${index}`]));
  return [
    ...invalidPointers("nodes", isNode),
    ...invalidPointers("edges", (value) => isEdge(withDefaultId(value))),
  ];
}

/** The error output's branch name. */
const ERROR_BRANCH = "error";

/** Optional outputs, which messages take only if they are connected. */
const OPTIONAL_OUTPUTS: Readonly<Record<string, readonly string[]>> = {
  aggregate: ["late"],
  approve: [],
  collect: ["incomplete"],
  count: [],
  deduplicate: ["duplicate"],
  join: ["late"],
  lookup: ["miss", ERROR_BRANCH],
  sink: [],
  source: [],
  wait: [],
};

/** The labels of a node's optional outputs. */
export const optionalOutputs = ({ type }: GraphNode): readonly string[] =>
  OPTIONAL_OUTPUTS[type] ?? [ERROR_BRANCH];

/** Stateful operators. The engine treats each as a sink with the node's ID. */
const STATEFUL_TYPES: ReadonlySet<string> = new Set([
  "aggregate",
  "collect",
  "count",
  "deduplicate",
  "join",
  "wait",
]);

/** Whether a node type is a stateful operator. */
export const isStateful = (type: string): boolean => STATEFUL_TYPES.has(type);

/** The ID under which a node appears among the sinks of a status. */
export function sinkIdOf({ id, type, ref_id }: GraphNode): string | undefined {
  if (type === "sink") return ref_id;
  return STATEFUL_TYPES.has(type) ? id : undefined;
}

/** The user-defined output labels of a switch or router. */
const labels = (cases: Json | undefined) =>
  list(cases)
    .map((item) => scalar(member(item, "label")))
    .filter((label) => label !== "");

/**
 * A node's branch labels. A sink has none, and most nodes have a single unnamed one. Optional outputs are
 * included once they are connected.
 */
export function branches(
  node: GraphNode,
  outgoing: readonly GraphEdge[] = [],
): readonly (string | undefined)[] {
  const connected = outgoing.map(branchOf);
  const optional = optionalOutputs(node).filter((branch) => connected.includes(branch));
  switch (node.type) {
    case "sink":
      return [];
    case "condition":
      return ["true", "false", ...optional];
    case "switch":
      return [...labels(member(node.config, "cases")), "default", ...optional];
    case "router":
      return [...labels(member(node.config, "rules")), "default", ...optional];
    default:
      return [undefined, ...optional];
  }
}

/** An edge's branch: its label, or else its source handle if that names a branch. */
export function branchOf(edge: JsonObject): string | undefined {
  const label = scalar(edge["label"]) || scalar(member(edge["config"], "label"));
  if (label !== "") return label;
  const handle = scalar(edge["source_handle"]);
  return handle === "true" || handle === "false" ? handle : undefined;
}

/** A node's unconnected branches. */
export function openBranches(graph: Graph, id: string): readonly (string | undefined)[] {
  const node = graph.nodes.find((node) => node.id === id);
  const connected = graph.edges.filter((edge) => edge.source_id === id).map(branchOf);
  return node ? branches(node).filter((branch) => !connected.includes(branch)) : [];
}

/** A proposed edge. */
export interface ProposedEdge {
  readonly from: string;
  readonly to: string;
  readonly branch?: string | undefined;
}

/** Why an edge is invalid, or `undefined` if it is valid. */
export function connectionError(graph: Graph, { from, to, branch }: ProposedEdge): string | undefined {
  const source = graph.nodes.find((node) => node.id === from);
  const target = graph.nodes.find((node) => node.id === to);
  if (!source || !target) return canvasText.connectionErrors.notFound;
  if (from === to) return canvasText.connectionErrors.selfLoop;
  if (source.type === "sink") return canvasText.connectionErrors.fromSink;
  if (target.type === "source") return canvasText.connectionErrors.toSource;
  const exists = graph.edges.some(
    (edge) => edge.source_id === from && edge.target_id === to && branchOf(edge) === branch,
  );
  if (exists) return canvasText.connectionErrors.duplicate;
  if (downstreamOf(graph, to).has(from)) return canvasText.connectionErrors.cycle;
  return undefined;
}

/** The invalid targets for an edge from a node, with reasons, by ID. */
export function connectionErrors(graph: Graph, edge: Omit<ProposedEdge, "to">): ReadonlyMap<string, string> {
  return new Map(
    graph.nodes.flatMap(({ id }) => {
      const reason = id === edge.from ? undefined : connectionError(graph, { ...edge, to: id });
      return reason === undefined ? [] : [[id, reason] as const];
    }),
  );
}

/** All nodes downstream of a node. */
export function downstreamOf(graph: Graph, id: string): ReadonlySet<string> {
  const next = new Map<string, string[]>();
  for (const edge of graph.edges) {
    const existing = next.get(edge.source_id);
    if (existing) existing.push(edge.target_id);
    else next.set(edge.source_id, [edge.target_id]);
  }
  const stack = [id];
  const visited = new Set<string>();
  for (let nodeId = stack.pop(); nodeId !== undefined; nodeId = stack.pop()) {
    for (const item of next.get(nodeId) ?? []) {
      if (visited.has(item)) continue;
      visited.add(item);
      stack.push(item);
    }
  }
  return visited;
}

/** The settings in which a `join` names its inputs. */
const JOIN_SIDES = ["left", "right"] as const;

/** Assigns an upstream node to the first free side of a `join`. */
function assignJoinSide(node: GraphNode, from: string): GraphNode {
  const config = isObject(node.config) ? node.config : {};
  const free = JOIN_SIDES.find((side) => scalar(config[side]) === "");
  const isKnown = JOIN_SIDES.some((side) => config[side] === from);
  if (node.type !== "join" || free === undefined || isKnown) return node;
  return { ...node, config: { ...config, [free]: from } };
}

/** Updates the node IDs that a `join` references. */
function renameJoinSides(node: GraphNode, ids: ReadonlyMap<string, string>): GraphNode {
  const config = node.config;
  if (node.type !== "join" || !isObject(config)) return node;
  const sides = JOIN_SIDES.flatMap((side) => {
    const id = ids.get(scalar(config[side]));
    return id === undefined ? [] : [[side, id] as const];
  });
  return { ...node, config: { ...config, ...Object.fromEntries(sides) } };
}

/** Clears the sides of a `join` that are no longer connected. */
function clearJoinSides(node: GraphNode, cut: readonly string[], remaining: readonly string[]): GraphNode {
  const config = node.config;
  if (node.type !== "join" || !isObject(config) || cut.length === 0) return node;
  const isGone = (name: string, from: string) =>
    JOIN_SIDES.some((side) => side === name) && cut.includes(from) && !remaining.includes(from);
  const entries = Object.entries(config).filter(([name, value]) => !isGone(name, scalar(value)));
  return { ...node, config: Object.fromEntries(entries) };
}

/** Adds an edge. */
export function connect(graph: Graph, { from, to, branch }: ProposedEdge): Graph {
  const id = freeId(
    graph.edges.map((edge) => edge.id),
    defaultEdgeId(from, branch, to),
  );
  const edge: GraphEdge = {
    id,
    source_id: from,
    target_id: to,
    ...(branch === undefined ? {} : { config: { label: branch } }),
  };
  const updated = updateNode(graph, to, (node) => assignJoinSide(node, from));
  return { ...updated, edges: [...graph.edges, edge] };
}

/** Adds a node, optionally after another one. Also returns its ID. */
export function add(
  graph: Graph,
  node: NewNode,
  after?: Omit<ProposedEdge, "to">,
): { graph: Graph; id: string } {
  const id = freeId(
    graph.nodes.map((node) => node.id),
    node.id ?? node.type,
  );
  const updated = { ...graph, nodes: [...graph.nodes, { ...node, id }] };
  return { graph: after ? connect(updated, { ...after, to: id }) : updated, id };
}

/** Inserts a node on an edge, connecting the edge's target to the node's first branch. */
export function insert(graph: Graph, edgeId: string, node: NewNode): { graph: Graph; id: string } {
  const edge = graph.edges.find((edge) => edge.id === edgeId);
  if (!edge) return add(graph, node);
  const cut = remove(graph, new Set(), new Set([edgeId]));
  const updated = add(cut, node, { from: edge.source_id, branch: branchOf(edge) });
  const [branch] = branches({ ...node, id: updated.id });
  return { ...updated, graph: connect(updated.graph, { from: updated.id, to: edge.target_id, branch }) };
}

/** Removes nodes and edges, including edges that would be left dangling. */
export function remove(graph: Graph, nodes: ReadonlySet<string>, edges: ReadonlySet<string>): Graph {
  const isRetained = (edge: GraphEdge) =>
    !edges.has(edge.id) && !nodes.has(edge.source_id) && !nodes.has(edge.target_id);
  const remaining = graph.edges.filter(isRetained);
  const cut = graph.edges.filter((edge) => !isRetained(edge));
  return {
    nodes: graph.nodes
      .filter((node) => !nodes.has(node.id))
      .map((node) => clearJoinSides(node, upstreamIds(cut, node.id), upstreamIds(remaining, node.id))),
    edges: remaining,
  };
}

const upstreamIds = (edges: readonly GraphEdge[], to: string) =>
  edges.filter((edge) => edge.target_id === to).map((edge) => edge.source_id);

/** Updates one node. */
export function updateNode(graph: Graph, id: string, to: (node: GraphNode) => GraphNode): Graph {
  return { ...graph, nodes: graph.nodes.map((node) => (node.id === id ? to(node) : node)) };
}

/** Renames a node and updates its edges. */
export function rename(graph: Graph, id: string, to: string): Graph {
  return {
    nodes: graph.nodes.map((node) =>
      node.id === id ? { ...node, id: to } : renameJoinSides(node, new Map([[id, to]])),
    ),
    edges: graph.edges.map((edge) => ({
      ...edge,
      source_id: edge.source_id === id ? to : edge.source_id,
      target_id: edge.target_id === id ? to : edge.target_id,
    })),
  };
}

/** The subgraph to copy: the given nodes and the edges between them. */
export function subgraph(graph: Graph, ids: ReadonlySet<string>): Graph {
  return {
    nodes: graph.nodes.filter((node) => ids.has(node.id)),
    edges: graph.edges.filter((edge) => ids.has(edge.source_id) && ids.has(edge.target_id)),
  };
}

/** Pastes a subgraph under new IDs. Returns the graph and those IDs. */
export function paste(graph: Graph, copied: Graph): { graph: Graph; ids: ReadonlySet<string> } {
  const renamed = new Map<string, string>();
  let updated = graph;
  for (const node of copied.nodes) {
    const added = add(updated, node);
    updated = added.graph;
    renamed.set(node.id, added.id);
  }
  const ids = new Set(renamed.values());
  updated = {
    ...updated,
    nodes: updated.nodes.map((node) => (ids.has(node.id) ? renameJoinSides(node, renamed) : node)),
  };
  for (const edge of copied.edges) {
    const [from, to] = [renamed.get(edge.source_id), renamed.get(edge.target_id)];
    if (from !== undefined && to !== undefined)
      updated = connect(updated, { from, to, branch: branchOf(edge) });
  }
  return { graph: updated, ids };
}
