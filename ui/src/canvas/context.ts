import { createContext, type ComponentType } from "react";
import type { Wire } from "../editor/graph";
import type { Place } from "../editor/layout";

/** Where a wire begins. */
export type Ending = Omit<Wire, "to">;

/** Where a node is to be put: behind another one, or on an edge. */
export type Spot = Ending | { readonly edge: string };

/**
 * What is shown beside the picture's own content. Each component is drawn once for each node or edge, gets its id and
 * nothing else, and subscribes to its own value: so a value that changes draws one label anew and no picture.
 */
export interface Beside {
  /** At the upper corner of a node, in every size of the picture: a shape, or a text of few characters. */
  readonly Badge?: ComponentType<{ id: string }>;
  /** A line of figures below what the node does; with it nodes are one line higher. */
  readonly Figures?: ComponentType<{ id: string }>;
  /** On an edge. */
  readonly Wire?: ComponentType<{ id: string }>;
}

/**
 * What can be done to the graph. Without it the picture is to be looked at only. Keep it the same object: a new one draws
 * everything anew.
 */
export interface Editing {
  /** Why a wire is not possible; it is said while the wire is drawn. */
  readonly refusal: (wire: Wire) => string | undefined;
  readonly onConnect: (wire: Wire) => void;
  readonly onMove: (places: ReadonlyMap<string, Place>) => void;
  /** Somebody wants a node there; `at` is where on the screen they look. */
  readonly onAdd: (spot: Spot, at: DOMRect) => void;
  /** A wire whose end is to be clicked: none has to be dragged. */
  readonly pending?: Pending | undefined;
}

export interface Pending extends Ending {
  /** Why it cannot lead to others, by their ids. */
  readonly refused: ReadonlyMap<string, string>;
}

interface Shared {
  readonly beside: Beside;
  readonly edit: Editing | undefined;
  /** Where labels of edges are drawn; nothing before the picture is there, and where none can be read. */
  readonly labels: Element | undefined;
}

export const CanvasContext = createContext<Shared>({
  beside: {},
  edit: undefined,
  labels: undefined,
});
