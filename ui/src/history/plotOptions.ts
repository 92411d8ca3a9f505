import type UPlot from "uplot";
import { absolute, type Zone } from "../format/time";
import type { Unit } from "./curves";
import { formatValue } from "./formatValue";

/** Width of the y-axis labels, in pixels. */
export const AXIS_PX = 56;

export const HEIGHT_PX = 170;

/** Height of the strip of event markers, between the data and the time labels, in pixels. */
export const MARKERS_PX = 16;

/** Height of the time labels, in pixels. */
export const LABELS_PX = 16;

/** Time axis labels: hours and minutes, with seconds for sub-minute ticks and days for long ranges. */
function labels(ticks: readonly number[], step: number, zone: Zone): string[] {
  return ticks.map((tick) => {
    const time = absolute(tick * 1000, zone);
    if (step >= 86_400) return time.slice(5, 10);
    return time.slice(11, step < 60 ? 19 : 16);
  });
}

/** Half the width of a time label, in pixels. */
const HALF_LABEL_PX = 26;

/** Whether a time label fits before the end of the chart. */
const fits = (chart: UPlot, time = 0) => AXIS_PX + chart.valToPos(time, "x") + HALF_LABEL_PX <= chart.width;

/** The smallest top of the y-axis. It keeps the ticks of small counts whole. */
const TOP_MIN = 4;

/** The values between two gaps, which a line cannot show. */
function isolatedPoints(chart: UPlot, series: number): number[] {
  const values = [...(chart.data[series] ?? [])];
  return [...values.keys()].filter(
    (at) => values[at] != null && values[at - 1] == null && values[at + 1] == null,
  );
}

interface PlotLayout {
  readonly width: number;
  readonly unit: Unit;
  readonly zone: Zone;
  /** The theme color of each series. */
  readonly colors: readonly string[];
}

/** The options of a chart in the current theme, which is read from `style`. */
export function plotOptions(
  style: CSSStyleDeclaration,
  { width, unit, zone, colors }: PlotLayout,
): UPlot.Options {
  const axis = {
    stroke: style.getPropertyValue("--mantine-color-dimmed"),
    ticks: { show: false },
    font: `11px ${style.fontFamily}`,
  };
  const series = colors.map((name, index): UPlot.Series => {
    const color = style.getPropertyValue(`--mantine-color-${name}-6`);
    return {
      stroke: color,
      width: 2,
      points: { show: false, filter: isolatedPoints, fill: color },
      // Input and output are often equal, and a solid line would hide the one beneath it.
      ...(index === 0 ? { fill: `${color}22` } : { dash: [5, 4] }),
    };
  });
  return {
    width,
    height: HEIGHT_PX,
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, sync: { key: "history" } },
    padding: [8, 0, 0, 0],
    scales: { y: { range: (_, __, max) => [0, Math.max(max, TOP_MIN) * 1.1] } },
    axes: [
      {
        ...axis,
        grid: { show: false },
        size: MARKERS_PX + LABELS_PX,
        gap: MARKERS_PX + 3,
        space: 54,
        values: (chart, ticks, _axis, _space, step) =>
          labels(ticks, step, zone).map((label, index) => (fits(chart, ticks[index]) ? label : "")),
      },
      {
        ...axis,
        grid: { stroke: style.getPropertyValue("--surface-border"), width: 1 },
        size: AXIS_PX,
        values: (_, ticks) => ticks.map((value) => formatValue(value, unit)),
      },
    ],
    series: [{}, ...series],
  };
}
