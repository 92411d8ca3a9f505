import { createElement } from "react";
import { iconOf } from "./appearance";

/** The decorative icon for a step or connector type. */
export function KindIcon({ type }: { type: string }) {
  return createElement(iconOf(type), {
    size: 18,
    stroke: 1.6,
    "aria-hidden": true,
    style: { flexShrink: 0, marginTop: 2 },
  });
}
