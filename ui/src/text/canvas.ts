import { plural } from "../format/numbers";

/** Strings for the graph canvas. */
export const canvasText = {
  label: "Graph",
  node: "step",
  edge: "edge",
  /** The screen reader label of a step. */
  nodeLabel: (kind: string, id: string, line: string, next: readonly string[]) =>
    `${kind} ${id}${line === "" ? "" : `: ${line}`}. ${next.length === 0 ? "No outputs" : `Connects to ${next.join(", ")}`}.`,
  edgeLabel: (from: string, branch: string | undefined, to: string) =>
    `From ${from}${branch === undefined ? "" : ` (${branch})`} to ${to}`,
  addAfter: (id: string, branch: string | undefined) =>
    // Voice control ignores text in parentheses when it matches a button by name.
    `Add after ${id}${branch === undefined ? "" : `: ${branch}`}`,
  insert: (from: string, to: string) => `Add between ${from} and ${to}`,
  /** Reasons why two steps cannot be connected. */
  connectionErrors: {
    notFound: "step not found",
    selfLoop: "a step cannot connect to itself",
    fromSink: "a sink cannot have outputs",
    toSource: "a source cannot have inputs",
    duplicate: "these steps are already connected",
    cycle: "this would create a cycle",
  },
  zoomIn: "Zoom in",
  zoomOut: "Zoom out",
  fit: "Fit view",
  find: "Find step",
  noMatches: "No matching steps",
  size: (nodes: number, edges: number) => `${plural(nodes, "step")}, ${plural(edges, "edge")}`,
} as const;
