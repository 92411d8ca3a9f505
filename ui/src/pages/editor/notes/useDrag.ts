import { useReactFlow } from "@xyflow/react";
import { useRef, useState, type PointerEvent } from "react";

/** A drag distance in canvas units. */
export interface DragOffset {
  readonly x: number;
  readonly y: number;
}

/** Tracks a pointer drag and reports where it ends. */
export function useDrag(onEnd: (offset: DragOffset) => void) {
  const { getZoom } = useReactFlow();
  const from = useRef<DragOffset>(undefined);
  const [offset, setOffset] = useState<DragOffset>();
  const offsetAt = ({ clientX, clientY }: PointerEvent, { x, y }: DragOffset): DragOffset => {
    const zoom = getZoom();
    return { x: (clientX - x) / zoom, y: (clientY - y) / zoom };
  };
  return {
    offset,
    handlers: {
      onPointerDown: (event: PointerEvent) => {
        if (event.button !== 0) return;
        event.currentTarget.setPointerCapture(event.pointerId);
        from.current = { x: event.clientX, y: event.clientY };
      },
      onPointerMove: (event: PointerEvent) => {
        if (from.current) setOffset(offsetAt(event, from.current));
      },
      onPointerUp: (event: PointerEvent) => {
        const start = from.current;
        from.current = undefined;
        setOffset(undefined);
        if (!start) return;
        const distance = offsetAt(event, start);
        // Ignore jitter during a click.
        if (Math.hypot(distance.x, distance.y) > 2) onEnd(distance);
      },
      onPointerCancel: () => {
        from.current = undefined;
        setOffset(undefined);
      },
    },
  };
}
