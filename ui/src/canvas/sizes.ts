/**
 * Zoom levels. Text scales inversely to zoom, so that it is never below 9 px. When it no longer fits, only
 * the icon and badge remain, and finally just the shape. `canvas.css` defines the sizes.
 */
const SIZES = [
  { below: 0.25, size: "dots" },
  { below: 0.5, size: "icons" },
  { below: 0.65, size: "small" },
  { below: 0.8, size: "near" },
] as const;

export type ZoomLevel = (typeof SIZES)[number]["size"] | "full";

/** The level for a zoom factor. */
export function zoomLevelOf(zoom: number): ZoomLevel {
  return SIZES.find((size) => zoom < size.below)?.size ?? "full";
}

/** Fits the whole graph, without zooming in past 100%. */
export const FIT_ALL = { padding: "5.357%", maxZoom: 1 } as const;

/** Fits the graph, but keeps names readable. */
export const FIT_READABLE = { ...FIT_ALL, minZoom: 0.5 } as const;
