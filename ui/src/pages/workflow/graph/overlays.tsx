import type { CanvasOverlays } from "../../../canvas/context";
import { count, rate } from "../../../format/numbers";
import { HEALTH_STYLES } from "../../../status/states";
import { HEALTH_LABELS } from "../../../status/summary";
import { liveText } from "../../../text/live";
import classes from "./graph.module.css";
import { useEdgeText, useNodeValue } from "./useValues";
import type { EdgeValue } from "./values";

const text = liveText.graph;

/** A step's status symbol and error count. */
function Badge({ id }: { id: string }) {
  const value = useNodeValue(id);
  if (!value) return null;
  const { shape, color } = HEALTH_STYLES[value.health];
  return (
    <span
      className={classes["badge"]}
      data-standing={value.health}
      data-errors={value.errors > 0 || undefined}
      title={HEALTH_LABELS[value.health]}
    >
      <span aria-hidden>{value.errors > 0 && color === "teal" ? "!" : shape}</span>
      {value.health === "behind" && <span> {text.bottleneck}</span>}
      {value.errors > 0 && <span title={text.errors(count(value.errors))}> {count(value.errors)}</span>}
    </span>
  );
}

/** A step's status as text. */
function Metrics({ id }: { id: string }) {
  const value = useNodeValue(id);
  if (!value) return "–";
  const { health, errors, waiting } = value;
  return [
    HEALTH_LABELS[health],
    waiting === undefined || waiting === 0 ? "" : text.waiting(count(waiting)),
    errors === 0 ? "" : text.errors(count(errors)),
  ]
    .filter(Boolean)
    .join(", ");
}

/** An edge's throughput and the backlog at its target. */
function formatEdge({ rate: perSecond, waiting = 0 }: EdgeValue): string {
  return waiting > 0 ? `${rate(perSecond)}, ${text.waiting(count(waiting))}` : rate(perSecond);
}

function EdgeLabel({ id }: { id: string }) {
  const label = useEdgeText(id, formatEdge);
  if (label === undefined) return null;
  return (
    <span className={classes["wire"]} data-testid={`edge-${id}`}>
      {label}
    </span>
  );
}

/** The live view's canvas overlays. */
export const LIVE_OVERLAYS: CanvasOverlays = { Badge, Metrics, EdgeLabel };
