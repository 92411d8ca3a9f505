import { Paper, SimpleGrid, Text } from "@mantine/core";
import { useMemo } from "react";
import type { HistoryEvent } from "../api/history";
import { useZone } from "../app/clock";
import { useNameOf } from "../app/names";
import { absolute } from "../format/time";
import { historyText } from "../text/history";
import { Chart } from "./Chart";
import { detailPanels, intervalsWithData, mainPanels, SINKS_MAX, timesOf } from "./curves";
import { ChartTable } from "./ChartTable";
import classes from "./chart.module.css";
import type { ChartedHistory } from "./useChartedHistory";

const text = historyText.charts;

/** Charts with a shared time axis and event markers. */
export function Charts({
  history,
  events,
  withDetails = false,
  onPick,
}: {
  history: ChartedHistory;
  events: readonly HistoryEvent[];
  /** Adds backlog, latency and disk space. */
  withDetails?: boolean;
  onPick: (ms: number) => void;
}) {
  const nameOf = useNameOf();
  const times = useMemo(() => timesOf(history), [history]);
  const zone = useZone((state) => state.zone);
  const panels = useMemo(
    () => [...mainPanels(history, nameOf), ...(withDetails ? detailPanels(history) : [])],
    [history, nameOf, withDetails],
  );
  const recent = useMemo(() => {
    const fromMs = history.from_ms;
    return events.filter((event) => (event.until_ms ?? Infinity) >= fromMs);
  }, [events, history.from_ms]);
  if (intervalsWithData(history) < 2) {
    return (
      <Paper withBorder p="xl" ta="center" fz="sm" c="dimmed">
        {text.noData}
      </Paper>
    );
  }
  const more = Object.keys(history.sinks ?? {}).length - SINKS_MAX;
  const unresponsive = history.nodes.filter((node) => !node.answered).map(({ node }) => node);
  const captions = [
    ...(history.isTrimmed ? [text.startsAt(absolute(history.from_ms, zone).slice(0, 16))] : []),
    ...(more > 0 ? [text.more(String(more))] : []),
    ...(unresponsive.length > 0 ? [text.unresponsive(unresponsive.join(", "))] : []),
  ];
  return (
    <>
      <SimpleGrid cols={{ base: 1, md: 3 }} spacing="sm">
        {panels.map((panel) => (
          <Chart key={panel.title} panel={panel} times={times} events={recent} onPick={onPick} />
        ))}
      </SimpleGrid>
      <div className={classes["footer"]}>
        <ChartTable times={times} panels={panels} />
        <Text size="xs" c="dimmed">
          {captions.join(" ")}
        </Text>
      </div>
    </>
  );
}
