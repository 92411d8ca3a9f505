import "uplot/dist/uPlot.min.css";

import { Paper, Text, useComputedColorScheme } from "@mantine/core";
import { useElementSize, useMergedRef } from "@mantine/hooks";
import { useEffect, useRef, useState } from "react";
import UPlot from "uplot";
import type { HistoryEvent } from "../api/history";
import { useZone } from "../app/clock";
import { absolute } from "../format/time";
import classes from "./chart.module.css";
import type { Panel } from "./curves";
import { EventMarkers } from "./EventMarkers";
import { formatValue } from "./formatValue";
import { AXIS_PX, HEIGHT_PX, plotOptions } from "./plotOptions";

interface Props {
  readonly panel: Panel;
  /** Unix seconds. */
  readonly times: readonly number[];
  readonly events: readonly HistoryEvent[];
  /** Called with the clicked time. */
  readonly onPick: (ms: number) => void;
}

/**
 * A time series chart, whose legend shows the values under the pointer. Screen reader users get the table
 * below the charts, and select times in the timeline.
 */
export function Chart({ panel: { title, hint, unit, curves }, times, events, onPick }: Props) {
  const { ref: measured, width } = useElementSize();
  const frame = useRef<HTMLDivElement>(null);
  const containerRef = useMergedRef(frame, measured);
  const scheme = useComputedColorScheme("light");
  const zone = useZone((state) => state.zone);
  const plot = useRef<UPlot | undefined>(undefined);
  const [hovered, setHovered] = useState<number>();
  // As a string, the colors compare equal when only the data changes.
  const colors = curves.map(({ color }) => color).join();

  useEffect(() => {
    const root = frame.current;
    if (!root || width === 0) return;
    const options = plotOptions(getComputedStyle(root), { width, unit, zone, colors: colors.split(",") });
    options.hooks = { setCursor: [({ cursor }) => setHovered(cursor.idx ?? undefined)] };
    plot.current = new UPlot(options, [[], ...options.series.slice(1).map(() => [])], root);
    return () => {
      plot.current?.destroy();
      plot.current = undefined;
    };
  }, [width, scheme, zone, unit, colors]);

  // This also runs whenever the effect above has replaced the chart.
  useEffect(() => {
    plot.current?.setData([[...times], ...curves.map(({ values }) => [...values])]);
  }, [width, scheme, zone, unit, times, curves]);

  const hoveredTime = hovered === undefined ? undefined : times[hovered];
  return (
    <Paper component="figure" withBorder p="sm" m={0} miw={0} aria-label={title}>
      <figcaption className={classes["caption"]}>
        <Text span size="sm" fw={600}>
          {title}
        </Text>
        <Text span size="xs" c="dimmed">
          {hoveredTime === undefined ? hint : absolute(hoveredTime * 1000, zone).slice(5, 19)}
        </Text>
      </figcaption>
      <div
        ref={containerRef}
        aria-hidden
        className={classes["frame"]}
        style={{ height: HEIGHT_PX }}
        onClick={() => {
          if (hoveredTime !== undefined) onPick(hoveredTime * 1000);
        }}
      >
        <EventMarkers events={events} times={times} width={width - AXIS_PX} onPick={onPick} />
      </div>
      <div className={classes["legend"]}>
        {curves.map(({ key, label, color, values }, index) => (
          <span key={key}>
            <i data-dashed={index > 0 || undefined} style={{ color: `var(--mantine-color-${color}-6)` }} />
            {label} {hovered !== undefined && <b>{formatValue(values[hovered], unit)}</b>}
          </span>
        ))}
      </div>
    </Paper>
  );
}
