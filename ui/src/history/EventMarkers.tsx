import { Tooltip } from "@mantine/core";
import { memo } from "react";
import type { HistoryEvent } from "../api/history";
import { useNameOf } from "../app/names";
import { describeEvent, EVENT_STYLES, historyText } from "../text/history";
import classes from "./chart.module.css";
import { AXIS_PX, LABELS_PX, MARKERS_PX } from "./plotOptions";

/** Events closer together than this many pixels share a marker. */
const SPACING_PX = 14;

/** Maximum events described in a marker's tooltip. */
const DESCRIBED_MAX = 3;

const severity = ({ kind }: HistoryEvent) => ["yellow", "red"].indexOf(EVENT_STYLES[kind].color);

/** Routine events are gray, so that problems stand out. */
const colorOf = (event: HistoryEvent) =>
  `var(--mantine-color-${severity(event) < 0 ? "gray" : EVENT_STYLES[event.kind].color}-6)`;

/** Groups neighboring events. The most severe event of a group comes first, and positions its marker. */
function groupNeighbors(events: readonly HistoryEvent[], xOf: (ms: number) => number) {
  const groups: [HistoryEvent, ...HistoryEvent[]][] = [];
  for (const event of events.toSorted((a, b) => severity(b) - severity(a))) {
    const group = groups.find(([first]) => Math.abs(xOf(first.at_ms) - xOf(event.at_ms)) < SPACING_PX);
    if (group) group.push(event);
    else groups.push([event]);
  }
  return groups;
}

interface Props {
  readonly events: readonly HistoryEvent[];
  /** Unix seconds. */
  readonly times: readonly number[];
  readonly width: number;
  readonly onPick: (ms: number) => void;
}

/** Events on the time axis, below the data: a marker where each begins, and a bar while it lasts. */
export const EventMarkers = memo(function EventMarkers({ events, times, width, onPick }: Props) {
  const nameOf = useNameOf();
  const from = times[0] ?? 0;
  const to = times.at(-1) ?? 0;
  if (to <= from || width <= 0) return null;

  const xOf = (ms: number) => Math.min(1, Math.max(0, (ms / 1000 - from) / (to - from))) * width;
  return (
    <div className={classes["markers"]} style={{ left: AXIS_PX, bottom: LABELS_PX, height: MARKERS_PX }}>
      {events.map((event, index) => {
        const left = xOf(event.at_ms);
        const length = xOf(event.until_ms ?? Infinity) - left;
        return (
          length > 1 && (
            <span key={index} data-marker="duration" style={{ left, width: length, color: colorOf(event) }} />
          )
        );
      })}
      {groupNeighbors(events, xOf).map((group) => {
        const [first] = group;
        const lines = group.slice(0, DESCRIBED_MAX).map((event) => describeEvent(event, nameOf));
        if (group.length > lines.length)
          lines.push(historyText.charts.moreEvents(group.length - lines.length));
        return (
          <Tooltip
            key={first.at_ms}
            position="bottom"
            multiline
            maw={340}
            fz="xs"
            label={lines.map((line, index) => (
              <div key={index}>{line.replaceAll("`", "")}</div>
            ))}
          >
            <span
              data-marker={severity(first) < 0 ? "routine" : "problem"}
              style={{ left: xOf(first.at_ms), color: colorOf(first) }}
              onClick={(click) => {
                click.stopPropagation();
                onPick(first.at_ms);
              }}
            />
          </Tooltip>
        );
      })}
    </div>
  );
});
