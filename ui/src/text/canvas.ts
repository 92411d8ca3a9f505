import { plural } from "../format/numbers";

/** Words of the picture of a graph. */
export const canvasText = {
  label: "Graph",
  node: "node",
  edge: "edge",
  /** What is heard of a node. */
  heard: (kind: string, id: string, line: string, next: readonly string[]) =>
    `${kind} ${id}${line === "" ? "" : `: ${line}`}. ${next.length === 0 ? "Leads nowhere" : `Leads to ${next.join(", ")}`}.`,
  wire: (from: string, branch: string | undefined, to: string) =>
    `From ${from}${branch === undefined ? "" : ` (${branch})`} to ${to}`,
  addAfter: (id: string, branch: string | undefined) =>
    // Where speech tools look for the button by its text, what stands in parentheses does not count.
    `Add behind ${id}${branch === undefined ? "" : `: ${branch}`}`,
  insert: (from: string, to: string) => `Add between ${from} and ${to}`,
  /** Why a wire is not possible. */
  refused: {
    noNode: "there is no such node",
    itself: "a node does not lead to itself",
    behindSink: "messages leave at a sink; nothing comes behind it",
    beforeSource: "messages enter at a source; nothing comes before it",
    twice: "these two are connected already",
    circle: "this would be a circle",
  },
  zoomIn: "Zoom in",
  zoomOut: "Zoom out",
  fit: "Show all",
  find: "Find a node",
  noNode: "No node is called like this",
  size: (nodes: number, edges: number) => `${plural(nodes, "node")}, ${plural(edges, "edge")}`,
} as const;
