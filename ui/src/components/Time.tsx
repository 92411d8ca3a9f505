import { Text, Tooltip } from "@mantine/core";
import { memo } from "react";
import { useNowSelector, useZone } from "../app/clock";
import { absolute, ago } from "../format/time";

/** A relative time. The absolute time is available on hover, focus and copy. */
export const Ago = memo(function Ago({ ms }: { ms: number | string | null | undefined }) {
  const timeMs = typeof ms === "string" ? Date.parse(ms) : ms;
  const relativeTime = useNowSelector((now) => (timeMs == null ? undefined : ago(timeMs, now)));
  const zone = useZone((state) => state.zone);
  if (timeMs == null) return <Text span>–</Text>;
  return (
    <Tooltip label={absolute(timeMs, zone)}>
      <time dateTime={new Date(timeMs).toISOString()} tabIndex={0}>
        {relativeTime}
      </time>
    </Tooltip>
  );
});

/** An absolute time with its time zone. */
export function Timestamp({ ms }: { ms: number | string | null | undefined }) {
  const zone = useZone((state) => state.zone);
  if (ms == null) return <Text span>–</Text>;
  const timeMs = typeof ms === "string" ? Date.parse(ms) : ms;
  return (
    <time dateTime={new Date(timeMs).toISOString()} style={{ whiteSpace: "nowrap" }}>
      {absolute(timeMs, zone)}
    </time>
  );
}
