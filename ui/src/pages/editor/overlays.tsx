import { Badge } from "@mantine/core";
import { createContext, useContext, useEffect, useState } from "react";
import { createStore, useStore, type StoreApi } from "zustand";
import type { CanvasOverlays } from "../../canvas/context";
import type { Guarantee } from "../../editor/guarantee";

/** The editor's overlays for nodes and edges. */
export interface OverlayState {
  /** Error counts by node. */
  readonly problems: ReadonlyMap<string, number>;
  readonly guarantees: ReadonlyMap<string, Guarantee>;
}

const EMPTY: OverlayState = { problems: new Map(), guarantees: new Map() };

export const OverlayContext = createContext<StoreApi<OverlayState>>(createStore(() => EMPTY));

/** Mirrors the overlays in a store, so that a node re-renders only when its own overlay changes. */
export function useOverlayStore(overlay: OverlayState): StoreApi<OverlayState> {
  const [store] = useState(() => createStore(() => overlay));
  useEffect(() => store.setState(overlay), [store, overlay]);
  return store;
}

function Problems({ id }: { id: string }) {
  const count = useStore(useContext(OverlayContext), ({ problems }) => problems.get(id) ?? 0);
  if (count === 0) return null;
  return (
    <Badge
      component="span"
      color="yellow"
      circle
      tt="none"
      fz="inherit"
      size="sm"
      data-testid="node-problems"
    >
      !
    </Badge>
  );
}

function GuaranteeLabel({ id }: { id: string }) {
  const store = useContext(OverlayContext);
  const short = useStore(store, ({ guarantees }) => guarantees.get(id)?.short);
  const error = useStore(store, ({ guarantees }) => guarantees.get(id)?.error);
  return (
    <span title={error} data-refused={error}>
      {error !== undefined && "✕ "}
      {short}
    </span>
  );
}

export const EDITOR_OVERLAYS: CanvasOverlays = { Badge: Problems, EdgeLabel: GuaranteeLabel };
