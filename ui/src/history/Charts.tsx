import { SimpleGrid, Text } from "@mantine/core";
import { useMemo } from "react";
import type { HistoryEvent, History } from "../api/history";
import { useNameOf } from "../app/names";
import { historyText } from "../text/history";
import { Chart } from "./Chart";
import { curvesOf, intervalsWithData, SINKS_MAX, timesOf } from "./curves";
import { ChartTable } from "./ChartTable";

const text = historyText.charts;

/** Small charts with a shared time axis and event markers. */
export function Charts({
  history,
  events,
  onPick,
}: {
  history: History;
  events: readonly HistoryEvent[];
  onPick: (ms: number) => void;
}) {
  const nameOf = useNameOf();
  const times = useMemo(() => timesOf(history), [history]);
  const { curves, emptyNotes } = useMemo(() => curvesOf(history, nameOf), [history, nameOf]);
  const recent = useMemo(() => {
    const fromMs = history.from_ms;
    return events.filter((event) => (event.until_ms ?? Infinity) >= fromMs).slice(0, 100);
  }, [events, history.from_ms]);
  if (intervalsWithData(history) < 2) {
    return (
      <Text size="sm" c="dimmed">
        {text.noData}
      </Text>
    );
  }
  const more = Object.keys(history.sinks ?? {}).length - SINKS_MAX;
  const unresponsive = history.nodes.filter((node) => !node.answered).map(({ node }) => node);
  const captions = [
    ...emptyNotes,
    ...(more > 0 ? [text.more(String(more))] : []),
    ...(unresponsive.length > 0 ? [text.unresponsive(unresponsive.join(", "))] : []),
  ];
  return (
    <>
      <SimpleGrid cols={{ base: 1, sm: 2, lg: 3 }} spacing="md">
        {curves.map((curve) => (
          <Chart key={curve.key} curve={curve} times={times} events={recent} onPick={onPick} />
        ))}
      </SimpleGrid>
      {captions.length > 0 && (
        <Text size="sm" c="dimmed">
          {captions.join(" ")}
        </Text>
      )}
      <ChartTable times={times} curves={curves} />
    </>
  );
}
