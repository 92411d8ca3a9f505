import { useOptionsStore, useReactFlow, useShallow, useViewportStore } from "@xyflow/react";
import { useMemo, useState, type PointerEvent } from "react";
import { shallow } from "zustand/shallow";
import { visibleElements, isLarge, type Area, type Elements } from "./culling";

/** Areas snap to this grid, in canvas units, so that they rarely change. */
const GRID = 256;

/** How far buttons and labels extend beyond their node. */
const OVERHANG = 64;

/** The clickable radius around the pointer on a sketch, in screen pixels. */
const POINTER_RADIUS = 24;

const snapToGrid = (from: { x: number; y: number }, to: { x: number; y: number }): Area => ({
  left: Math.floor((from.x - OVERHANG) / GRID) * GRID,
  top: Math.floor((from.y - OVERHANG) / GRID) * GRID,
  right: Math.ceil((to.x + OVERHANG) / GRID) * GRID,
  bottom: Math.ceil((to.y + OVERHANG) / GRID) * GRID,
});

/**
 * The elements to mount: all of a small graph, the visible part of a large one, or the part of a sketch near
 * the pointer.
 */
export function useVisibleElements({ nodes, edges }: Elements, sketched: boolean) {
  const large = isLarge(nodes);
  const { screenToFlowPosition } = useReactFlow();
  const isBoxSelecting = useOptionsStore((store) => store.userSelectionActive);
  const view = useViewportStore(
    useShallow(({ transform: [x, y, zoom], width, height }) => {
      // Box selection only includes mounted nodes.
      if (!large || (sketched && !isBoxSelecting)) return undefined;
      return snapToGrid({ x: -x / zoom, y: -y / zoom }, { x: (width - x) / zoom, y: (height - y) / zoom });
    }),
  );
  const [near, setNear] = useState<Area>();
  const area = view ?? near;
  const shown = useMemo(
    () => (large ? visibleElements({ nodes, edges }, area) : { nodes, edges }),
    [large, nodes, edges, area],
  );
  const onPointer = ({ clientX, clientY, buttons }: PointerEvent) => {
    if (!sketched || buttons !== 0) return;
    const corner = (by: number) => screenToFlowPosition({ x: clientX + by, y: clientY + by });
    const next = snapToGrid(corner(-POINTER_RADIUS), corner(POINTER_RADIUS));
    if (!shallow(near, next)) setNear(next);
  };
  return { shown, onPointer };
}
