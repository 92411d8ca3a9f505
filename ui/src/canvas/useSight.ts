import { useReactFlow, useStore } from "@xyflow/react";
import { useMemo, useState, type PointerEvent } from "react";
import { shallow } from "zustand/shallow";
import { inSight, isLarge, type Area, type Elements } from "./sight";

/** Areas end at multiples of this, in the picture's measure, so that they seldom change. */
const GRID = 256;

/** Buttons and labels stand so far beside their node. */
const OVERHANG = 64;

/** So far around the pointer a sketch can be clicked, in pixels of the screen. */
const REACH = 24;

const onGrid = (from: { x: number; y: number }, to: { x: number; y: number }): Area => ({
  left: Math.floor((from.x - OVERHANG) / GRID) * GRID,
  top: Math.floor((from.y - OVERHANG) / GRID) * GRID,
  right: Math.ceil((to.x + OVERHANG) / GRID) * GRID,
  bottom: Math.ceil((to.y + OVERHANG) / GRID) * GRID,
});

/** What is in the page: all of a small graph, of a large one what is in view, and of a sketch what is near the pointer. */
export function useSight({ nodes, edges }: Elements, sketched: boolean) {
  const large = isLarge(nodes);
  const { screenToFlowPosition } = useReactFlow();
  const view = useStore(({ transform: [x, y, zoom], width, height, userSelectionActive }) => {
    // A frame that is drawn around nodes takes only those that are there.
    if (!large || (sketched && !userSelectionActive)) return undefined;
    return onGrid({ x: -x / zoom, y: -y / zoom }, { x: (width - x) / zoom, y: (height - y) / zoom });
  }, shallow);
  const [near, setNear] = useState<Area>();
  const area = view ?? near;
  const shown = useMemo(
    () => (large ? inSight({ nodes, edges }, area) : { nodes, edges }),
    [large, nodes, edges, area],
  );
  const onPointer = ({ clientX, clientY, buttons }: PointerEvent) => {
    if (!sketched || buttons !== 0) return;
    const corner = (by: number) => screenToFlowPosition({ x: clientX + by, y: clientY + by });
    const next = onGrid(corner(-REACH), corner(REACH));
    if (!shallow(near, next)) setNear(next);
  };
  return { shown, onPointer };
}
