import "uplot/dist/uPlot.min.css";

import { Text, useComputedColorScheme } from "@mantine/core";
import { useElementSize, useMergedRef } from "@mantine/hooks";
import { useEffect, useRef, type MouseEvent } from "react";
import UPlot from "uplot";
import type { HistoryEvent } from "../api/history";
import { useZone } from "../app/clock";
import { absolute, type Zone } from "../format/time";
import { describeEvent } from "../text/history";
import type { Curve } from "./curves";
import { formatValue } from "./formatValue";
import classes from "./history.module.css";

/** Width of the y-axis labels, in pixels. */
const AXIS_PX = 52;

const HEIGHT_PX = 110;

/** Events wider than this many pixels are drawn as bands. */
const BAND_PX = 3;

/** Time axis labels: hours and minutes, with seconds for sub-minute ticks and days for long ranges. */
function labels(ticks: readonly number[], zone: Zone): string[] {
  const [first = 0, second = Infinity] = ticks;
  const step = second - first;
  return ticks.map((tick) => {
    const time = absolute(tick * 1000, zone);
    if (step >= 86_400) return time.slice(5, 10);
    return time.slice(11, step < 60 ? 19 : 16);
  });
}

/** Half the width of a time label, in pixels. */
const HALF_LABEL_PX = 22;

/** Whether a time label fits before the end of the chart. */
const fits = (chart: UPlot, time = 0) => AXIS_PX + chart.valToPos(time, "x") + HALF_LABEL_PX <= chart.width;

interface Props {
  readonly curve: Curve;
  /** Unix seconds. */
  readonly times: readonly number[];
  readonly events: readonly HistoryEvent[];
  /** Called with the clicked time. */
  readonly onPick: (ms: number) => void;
}

/**
 * A time series chart. Screen reader users get the table below the charts, and select times in the timeline.
 */
export function Chart({ curve: { label, unit, values }, times, events, onPick }: Props) {
  const { ref: measured, width } = useElementSize();
  const frame = useRef<HTMLDivElement>(null);
  const containerRef = useMergedRef(frame, measured);
  const scheme = useComputedColorScheme("light");
  const zone = useZone((state) => state.zone);
  const plot = useRef<UPlot | undefined>(undefined);

  useEffect(() => {
    const root = frame.current;
    if (!root || width === 0) return;
    const style = getComputedStyle(root);
    const textColor = style.getPropertyValue("--mantine-color-dimmed");
    const line = style.getPropertyValue("--mantine-color-anchor");
    const grid = { stroke: style.getPropertyValue("--mantine-color-default-border"), width: 1 };
    const axis = { stroke: textColor, grid, ticks: { show: false }, font: `11px ${style.fontFamily}` };
    plot.current = new UPlot(
      {
        width,
        height: HEIGHT_PX,
        legend: { show: false },
        cursor: { show: false },
        padding: [8, 0, 0, 0],
        scales: { y: { range: (_, __, max) => [0, Math.max(max, 1) * 1.1] } },
        axes: [
          {
            ...axis,
            size: 22,
            values: (chart, ticks) =>
              labels(ticks, zone).map((label, index) => (fits(chart, ticks[index]) ? label : "")),
          },
          { ...axis, size: AXIS_PX, values: (_, ticks) => ticks.map((value) => formatValue(value, unit)) },
        ],
        series: [{}, { stroke: line, width: 1.5, points: { show: false } }],
      },
      [[], []],
      root,
    );
    return () => {
      plot.current?.destroy();
      plot.current = undefined;
    };
  }, [width, scheme, zone, unit]);

  useEffect(() => {
    plot.current?.setData([[...times], [...values]]);
  });

  const [from = 0, to = 0] = [times[0], times.at(-1)];
  const pick = (event: MouseEvent<HTMLDivElement>) => {
    const left = event.clientX - event.currentTarget.getBoundingClientRect().left - AXIS_PX;
    const fraction = Math.min(1, Math.max(0, left / (width - AXIS_PX)));
    onPick(Math.round((from + fraction * (to - from)) * 1000));
  };
  return (
    <figure style={{ margin: 0, minWidth: 0 }}>
      <Text component="figcaption" size="xs" c="dimmed">
        {label}
      </Text>
      <div
        ref={containerRef}
        aria-hidden
        data-chart={label}
        className={classes["frame"]}
        style={{ height: HEIGHT_PX }}
        onClick={pick}
      >
        <EventMarkers events={events} from={from} to={to} width={width - AXIS_PX} />
      </div>
    </figure>
  );
}

/** Event markers: a line for an instant, a band for an interval. */
function EventMarkers({
  events,
  from,
  to,
  width,
}: {
  events: readonly HistoryEvent[];
  from: number;
  to: number;
  width: number;
}) {
  if (to <= from || width <= 0) return null;
  const xOf = (ms: number) => AXIS_PX + Math.min(1, Math.max(0, (ms / 1000 - from) / (to - from))) * width;
  const placed = events.map((event) => {
    const left = xOf(event.at_ms);
    return {
      key: `${event.at_ms} ${event.kind} ${event.workflow ?? ""} ${event.part ?? ""}`,
      title: describeEvent(event),
      left,
      width: xOf(event.until_ms ?? to * 1000) - left,
    };
  });
  const bands = placed.filter(({ width }) => width > BAND_PX);
  return (
    <>
      <div className={classes["shade"]}>
        {bands.map(({ key, left, width }) => (
          <span key={key} style={{ left, width }} />
        ))}
      </div>
      {placed.map(({ key, title, left, width }) => (
        <span
          key={key}
          title={title}
          className={classes[width > BAND_PX ? "band" : "mark"]}
          style={width > BAND_PX ? { left, width } : { left }}
        />
      ))}
    </>
  );
}
