import { Badge } from "@mantine/core";
import { memo } from "react";
import { LOOKS, type Standing } from "./states";
import { WORDS } from "./verdict";

/** A status badge with color, shape and text. */
export const StandingBadge = memo(function StandingBadge({ standing }: { standing: Standing }) {
  const look = LOOKS[standing];
  return (
    <Badge
      color={look.color}
      data-standing={standing}
      variant={look.filled ? "filled" : "outline"}
      leftSection={<span aria-hidden>{look.shape}</span>}
      tt="none"
      style={{ flexShrink: 0 }}
    >
      {WORDS[standing]}
    </Badge>
  );
});
