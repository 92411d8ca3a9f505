import { Badge } from "@mantine/core";
import { createContext, useContext, useEffect, useState } from "react";
import { createStore, useStore, type StoreApi } from "zustand";
import type { Beside } from "../../canvas/context";
import type { Guarantee } from "../../editor/guarantee";

/** The editor's overlays for nodes and edges. */
export interface Said {
  /** Error counts by node. */
  readonly problems: ReadonlyMap<string, number>;
  readonly guarantees: ReadonlyMap<string, Guarantee>;
}

const NOTHING: Said = { problems: new Map(), guarantees: new Map() };

export const SaidContext = createContext<StoreApi<Said>>(createStore(() => NOTHING));

/** Mirrors the overlays in a store, so that a node re-renders only when its own overlay changes. */
export function useSaid(said: Said): StoreApi<Said> {
  const [store] = useState(() => createStore(() => said));
  useEffect(() => store.setState(said), [store, said]);
  return store;
}

function Problems({ id }: { id: string }) {
  const count = useStore(useContext(SaidContext), ({ problems }) => problems.get(id) ?? 0);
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

function Promised({ id }: { id: string }) {
  const store = useContext(SaidContext);
  const short = useStore(store, ({ guarantees }) => guarantees.get(id)?.short);
  const refused = useStore(store, ({ guarantees }) => guarantees.get(id)?.refused);
  return (
    <span title={refused} data-refused={refused}>
      {refused !== undefined && "✕ "}
      {short}
    </span>
  );
}

export const BESIDE: Beside = { Badge: Problems, Wire: Promised };
