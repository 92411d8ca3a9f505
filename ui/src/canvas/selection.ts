import type { GraphElement } from "./navigation";

/** The IDs of the selected nodes and edges. */
export interface Selection {
  readonly nodes: ReadonlySet<string>;
  readonly edges: ReadonlySet<string>;
}

export const EMPTY_SELECTION: Selection = { nodes: new Set(), edges: new Set() };

/** A selection of a single element. */
export const selectOnly = (element: GraphElement): Selection =>
  "node" in element
    ? { nodes: new Set([element.node]), edges: new Set() }
    : { nodes: new Set(), edges: new Set([element.edge]) };
