import { createContext, type ComponentType } from "react";
import type { ProposedEdge } from "../editor/graph";
import type { CanvasPosition } from "../editor/layout";

/** The start of an edge. */
export type EdgeStart = Omit<ProposedEdge, "to">;

/** Where to add a node: after another node, or on an edge. */
export type InsertionPoint = EdgeStart | { readonly edge: string };

/**
 * Overlays for nodes and edges. Each component is rendered once per element, receives only its ID and
 * subscribes to its own value, so an update re-renders one label instead of the canvas.
 */
export interface CanvasOverlays {
  /** In a node's top corner at every zoom level: a symbol or a few characters. */
  readonly Badge?: ComponentType<{ id: string }>;
  /** A line of metrics below the description. Makes nodes one line taller. */
  readonly Metrics?: ComponentType<{ id: string }>;
  /** On an edge. */
  readonly EdgeLabel?: ComponentType<{ id: string }>;
}

/**
 * Editing callbacks. Without them the canvas is read-only. Keep the object stable: a new one re-renders
 * everything.
 */
export interface EditHandlers {
  /** Why a connection is invalid. Shown while the edge is being drawn. */
  readonly connectionError: (edge: ProposedEdge) => string | undefined;
  readonly onConnect: (edge: ProposedEdge) => void;
  readonly onMove: (positions: ReadonlyMap<string, CanvasPosition>) => void;
  /** The user wants to add a node. `anchor` is the screen position to anchor the picker to. */
  readonly onAdd: (insertionPoint: InsertionPoint, anchor: DOMRect) => void;
  /** An edge whose target is chosen by clicking instead of dragging. */
  readonly pending?: PendingEdge | undefined;
}

export interface PendingEdge extends EdgeStart {
  /** Invalid targets and their reasons, by node ID. */
  readonly invalidTargets: ReadonlyMap<string, string>;
}

interface CanvasState {
  readonly overlays: CanvasOverlays;
  readonly edit: EditHandlers | undefined;
  /** The container for edge labels; `undefined` before mount and when labels are too small to read. */
  readonly labels: Element | undefined;
}

export const CanvasContext = createContext<CanvasState>({
  overlays: {},
  edit: undefined,
  labels: undefined,
});
