import { isObject, member, scalar, type Json, type JsonObject } from "../format/exact";
import { freeId } from "../format/id";
import { canvasText } from "../text/canvas";

/** A node as the workflow's document has it. Members that the editor does not know are kept. */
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

/** A node that has no id yet; it wants this one. */
export type NewNode = JsonObject & { readonly type: string; readonly id?: string };

const list = (value: Json | undefined) => (Array.isArray(value) ? value : []);
const hasTexts = (value: Json, ...names: string[]): value is JsonObject =>
  isObject(value) && names.every((name) => typeof value[name] === "string");
const isNode = (value: Json): value is GraphNode => hasTexts(value, "id", "type");
const isEdge = (value: Json): value is GraphEdge => hasTexts(value, "id", "source_id", "target_id");

/** What an edge is called that has no id of its own; the node counts it under this name too. */
const nameOf = (from: string, branch: string | undefined, to: string) =>
  branch === undefined ? `${from}-${to}` : `${from}-${branch}-${to}`;

/** An edge may have no id in the document; here each has one. */
export function named(edge: Json): Json {
  if (!isObject(edge) || edge["id"]) return edge;
  return { ...edge, id: nameOf(scalar(edge["source_id"]), branchOf(edge), scalar(edge["target_id"])) };
}

/** The graph of a workflow's document. */
export function graphOf(document: JsonObject): Graph {
  return {
    nodes: list(document["nodes"]).filter(isNode),
    edges: list(document["edges"]).map(named).filter(isEdge),
  };
}

/** What in the document's graph is no node and no edge: it has no place in a picture. */
export function strays(document: JsonObject): string[] {
  const below = (name: "nodes" | "edges", fits: (value: Json) => boolean) =>
    list(document[name]).flatMap((value, at) => (fits(value) ? [] : [`/${name}/${at}`]));
  return [...below("nodes", isNode), ...below("edges", (value) => isEdge(named(value)))];
}

/** The branch of messages on which a node has failed. */
const FAILED = "error";

/** Ways out that messages take only where an edge leads on from them. */
const RARE: Readonly<Record<string, readonly string[]>> = {
  aggregate: ["late"],
  approve: [],
  collect: ["incomplete"],
  count: [],
  deduplicate: ["duplicate"],
  join: ["late"],
  lookup: ["miss", FAILED],
  sink: [],
  source: [],
  wait: [],
};

/** The ways out of a node that few messages take, by their labels. */
export const rareWays = ({ type }: GraphNode): readonly string[] => RARE[type] ?? [FAILED];

/** Nodes that remember something of earlier messages: each counts as a sink by its own id. */
const REMEMBERING: ReadonlySet<string> = new Set([
  "aggregate",
  "collect",
  "count",
  "deduplicate",
  "join",
  "wait",
]);

/** Whether nodes of a type remember something. */
export const remembers = (type: string): boolean => REMEMBERING.has(type);

/** The sink that a node is to the engine, by its id in a status. */
export function sinkIdOf({ id, type, ref_id }: GraphNode): string | undefined {
  if (type === "sink") return ref_id;
  return REMEMBERING.has(type) ? id : undefined;
}

/** The labels that people have given the ways out of a switch or router. */
const labels = (cases: Json | undefined) =>
  list(cases)
    .map((each) => scalar(member(each, "label")))
    .filter((label) => label !== "");

/**
 * Branches of a node by their label: a sink has none, most nodes one without a name. Those that few messages take are among them once
 * an edge does.
 */
export function branches(
  node: GraphNode,
  leaving: readonly GraphEdge[] = [],
): readonly (string | undefined)[] {
  const taken = leaving.map(branchOf);
  const rare = rareWays(node).filter((way) => taken.includes(way));
  switch (node.type) {
    case "sink":
      return [];
    case "condition":
      return ["true", "false", ...rare];
    case "switch":
      return [...labels(member(node.config, "cases")), "default", ...rare];
    case "router":
      return [...labels(member(node.config, "rules")), "default", ...rare];
    default:
      return [undefined, ...rare];
  }
}

/** The branch that an edge leaves by: its label, else the place in the drawing that it begins at, if that names one. */
export function branchOf(edge: JsonObject): string | undefined {
  const label = scalar(edge["label"]) || scalar(member(edge["config"], "label"));
  if (label !== "") return label;
  const handle = scalar(edge["source_handle"]);
  return handle === "true" || handle === "false" ? handle : undefined;
}

/** The branches of a node that nothing follows yet. */
export function openBranches(graph: Graph, id: string): readonly (string | undefined)[] {
  const node = graph.nodes.find((each) => each.id === id);
  const taken = graph.edges.filter((edge) => edge.source_id === id).map(branchOf);
  return node ? branches(node).filter((branch) => !taken.includes(branch)) : [];
}

/** A wire that somebody is about to draw. */
export interface Wire {
  readonly from: string;
  readonly to: string;
  readonly branch?: string | undefined;
}

/** Says why a wire is not possible; nothing where it is. */
export function refusal(graph: Graph, { from, to, branch }: Wire): string | undefined {
  const source = graph.nodes.find((node) => node.id === from);
  const target = graph.nodes.find((node) => node.id === to);
  if (!source || !target) return canvasText.refused.noNode;
  if (from === to) return canvasText.refused.itself;
  if (source.type === "sink") return canvasText.refused.behindSink;
  if (target.type === "source") return canvasText.refused.beforeSource;
  const has = graph.edges.some(
    (edge) => edge.source_id === from && edge.target_id === to && branchOf(edge) === branch,
  );
  if (has) return canvasText.refused.twice;
  if (behind(graph, to).has(from)) return canvasText.refused.circle;
  return undefined;
}

/** Why a wire that begins at a node cannot lead to others, by their ids; those that it can lead to are not among them. */
export function refusals(graph: Graph, wire: Omit<Wire, "to">): ReadonlyMap<string, string> {
  return new Map(
    graph.nodes.flatMap(({ id }) => {
      const reason = id === wire.from ? undefined : refusal(graph, { ...wire, to: id });
      return reason === undefined ? [] : [[id, reason] as const];
    }),
  );
}

/** All nodes that come behind one, over any number of edges. */
export function behind(graph: Graph, id: string): ReadonlySet<string> {
  const next = new Map<string, string[]>();
  for (const edge of graph.edges) {
    const known = next.get(edge.source_id);
    if (known) known.push(edge.target_id);
    else next.set(edge.source_id, [edge.target_id]);
  }
  const open = [id];
  const found = new Set<string>();
  for (let at = open.pop(); at !== undefined; at = open.pop()) {
    for (const each of next.get(at) ?? []) {
      if (found.has(each)) continue;
      found.add(each);
      open.push(each);
    }
  }
  return found;
}

/** The settings in which a node names those that lead to it. */
const SIDES = ["left", "right"] as const;

/** Names a node under the first side of a `join` that is free: so it says which of its ways is which. */
function namedAt(node: GraphNode, from: string): GraphNode {
  const config = isObject(node.config) ? node.config : {};
  const free = SIDES.find((side) => scalar(config[side]) === "");
  const isKnown = SIDES.some((side) => config[side] === from);
  if (node.type !== "join" || free === undefined || isKnown) return node;
  return { ...node, config: { ...config, [free]: from } };
}

/** Gives the nodes that a `join` names other ids. */
function renamedAt(node: GraphNode, ids: ReadonlyMap<string, string>): GraphNode {
  const config = node.config;
  if (node.type !== "join" || !isObject(config)) return node;
  const sides = SIDES.flatMap((side) => {
    const id = ids.get(scalar(config[side]));
    return id === undefined ? [] : [[side, id] as const];
  });
  return { ...node, config: { ...config, ...Object.fromEntries(sides) } };
}

/** Forgets the sides of a `join` to which nothing leads any more. */
function unnamedAt(node: GraphNode, cut: readonly string[], left: readonly string[]): GraphNode {
  const config = node.config;
  if (node.type !== "join" || !isObject(config) || cut.length === 0) return node;
  const isGone = (name: string, from: string) =>
    SIDES.some((side) => side === name) && cut.includes(from) && !left.includes(from);
  const kept = Object.entries(config).filter(([name, value]) => !isGone(name, scalar(value)));
  return { ...node, config: Object.fromEntries(kept) };
}

/** Adds an edge. */
export function connect(graph: Graph, { from, to, branch }: Wire): Graph {
  const id = freeId(
    graph.edges.map((edge) => edge.id),
    nameOf(from, branch, to),
  );
  const edge: GraphEdge = {
    id,
    source_id: from,
    target_id: to,
    ...(branch === undefined ? {} : { config: { label: branch } }),
  };
  const wired = change(graph, to, (node) => namedAt(node, from));
  return { ...wired, edges: [...graph.edges, edge] };
}

/** Adds a node, behind another one where that is asked for; returns its id too. */
export function add(graph: Graph, node: NewNode, after?: Omit<Wire, "to">): { graph: Graph; id: string } {
  const id = freeId(
    graph.nodes.map((each) => each.id),
    node.id ?? node.type,
  );
  const grown = { ...graph, nodes: [...graph.nodes, { ...node, id }] };
  return { graph: after ? connect(grown, { ...after, to: id }) : grown, id };
}

/** Puts a node on an edge; what came behind the edge comes behind the node's first branch. */
export function insert(graph: Graph, edgeId: string, node: NewNode): { graph: Graph; id: string } {
  const edge = graph.edges.find((each) => each.id === edgeId);
  if (!edge) return add(graph, node);
  const cut = remove(graph, new Set(), new Set([edgeId]));
  const grown = add(cut, node, { from: edge.source_id, branch: branchOf(edge) });
  const [branch] = branches({ ...node, id: grown.id });
  return { ...grown, graph: connect(grown.graph, { from: grown.id, to: edge.target_id, branch }) };
}

/** Takes nodes and edges out, and every edge that would hang in the air. */
export function remove(graph: Graph, nodes: ReadonlySet<string>, edges: ReadonlySet<string>): Graph {
  const stays = (edge: GraphEdge) =>
    !edges.has(edge.id) && !nodes.has(edge.source_id) && !nodes.has(edge.target_id);
  const left = graph.edges.filter(stays);
  const cut = graph.edges.filter((edge) => !stays(edge));
  return {
    nodes: graph.nodes
      .filter((node) => !nodes.has(node.id))
      .map((node) => unnamedAt(node, froms(cut, node.id), froms(left, node.id))),
    edges: left,
  };
}

const froms = (edges: readonly GraphEdge[], to: string) =>
  edges.filter((edge) => edge.target_id === to).map((edge) => edge.source_id);

/** Changes one node. */
export function change(graph: Graph, id: string, to: (node: GraphNode) => GraphNode): Graph {
  return { ...graph, nodes: graph.nodes.map((node) => (node.id === id ? to(node) : node)) };
}

/** Gives a node another id, and its edges with it. */
export function rename(graph: Graph, id: string, to: string): Graph {
  return {
    nodes: graph.nodes.map((node) =>
      node.id === id ? { ...node, id: to } : renamedAt(node, new Map([[id, to]])),
    ),
    edges: graph.edges.map((edge) => ({
      ...edge,
      source_id: edge.source_id === id ? to : edge.source_id,
      target_id: edge.target_id === id ? to : edge.target_id,
    })),
  };
}

/** A part of a graph, as it is copied: nodes, and the edges between them. */
export function part(graph: Graph, ids: ReadonlySet<string>): Graph {
  return {
    nodes: graph.nodes.filter((node) => ids.has(node.id)),
    edges: graph.edges.filter((edge) => ids.has(edge.source_id) && ids.has(edge.target_id)),
  };
}

/** Adds a copied part under ids of its own; returns the graph and the new ids. */
export function paste(graph: Graph, copied: Graph): { graph: Graph; ids: ReadonlySet<string> } {
  const renamed = new Map<string, string>();
  let grown = graph;
  for (const node of copied.nodes) {
    const added = add(grown, node);
    grown = added.graph;
    renamed.set(node.id, added.id);
  }
  const ids = new Set(renamed.values());
  grown = {
    ...grown,
    nodes: grown.nodes.map((node) => (ids.has(node.id) ? renamedAt(node, renamed) : node)),
  };
  for (const edge of copied.edges) {
    const [from, to] = [renamed.get(edge.source_id), renamed.get(edge.target_id)];
    if (from !== undefined && to !== undefined) grown = connect(grown, { from, to, branch: branchOf(edge) });
  }
  return { graph: grown, ids };
}
