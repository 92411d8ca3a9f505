import { Text, Tooltip } from "@mantine/core";
import { memo } from "react";
import { useByNow, useZone } from "../app/clock";
import { absolute, ago } from "../format/time";

/** A relative time. The absolute time is available on hover, focus and copy. */
export const Ago = memo(function Ago({ ms }: { ms: number | string | null | undefined }) {
  const at = typeof ms === "string" ? Date.parse(ms) : ms;
  const said = useByNow((now) => (at == null ? undefined : ago(at, now)));
  const zone = useZone((state) => state.zone);
  if (at == null) return <Text span>–</Text>;
  return (
    <Tooltip label={absolute(at, zone)}>
      <time dateTime={new Date(at).toISOString()} tabIndex={0}>
        {said}
      </time>
    </Tooltip>
  );
});

/** An absolute time with its time zone. */
export function At({ ms }: { ms: number | string | null | undefined }) {
  const zone = useZone((state) => state.zone);
  if (ms == null) return <Text span>–</Text>;
  const at = typeof ms === "string" ? Date.parse(ms) : ms;
  return (
    <time dateTime={new Date(at).toISOString()} style={{ whiteSpace: "nowrap" }}>
      {absolute(at, zone)}
    </time>
  );
}
