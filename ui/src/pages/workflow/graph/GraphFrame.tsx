import type { ReactNode } from "react";
import type { Graph } from "../../../editor/graph";
import classes from "./graph.module.css";

/** Graphs up to this size use a shorter canvas. */
const SMALL = 4;

/** Reserves the canvas's space before it renders, to avoid layout shift. */
export function GraphFrame({ graph, children }: { graph: Graph; children: ReactNode }) {
  return (
    <div className={classes["frame"]} data-small={graph.nodes.length <= SMALL || undefined}>
      {children}
    </div>
  );
}
