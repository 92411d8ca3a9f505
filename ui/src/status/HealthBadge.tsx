import { Badge } from "@mantine/core";
import { memo } from "react";
import { HEALTH_STYLES, type Health } from "./states";
import { HEALTH_LABELS } from "./summary";

/** A status badge with color, shape and text. */
export const HealthBadge = memo(function HealthBadge({ health }: { health: Health }) {
  const look = HEALTH_STYLES[health];
  return (
    <Badge
      color={look.color}
      data-standing={health}
      variant={look.filled ? "filled" : "outline"}
      leftSection={<span aria-hidden>{look.shape}</span>}
      tt="none"
      style={{ flexShrink: 0 }}
    >
      {HEALTH_LABELS[health]}
    </Badge>
  );
});
