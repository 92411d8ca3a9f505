import type { ReactNode } from "react";
import type { Graph } from "../../../editor/graph";
import classes from "./picture.module.css";

/** A graph of so few nodes needs no tall picture. */
const SMALL = 4;

/** The room of a picture, which is kept before it is drawn: what stands below does not jump. */
export function Frame({ graph, children }: { graph: Graph; children: ReactNode }) {
  return (
    <div className={classes["frame"]} data-small={graph.nodes.length <= SMALL || undefined}>
      {children}
    </div>
  );
}
