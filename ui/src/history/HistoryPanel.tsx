import { Group, Paper, SegmentedControl, Stack, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { lazy, Suspense } from "react";
import { RANGES, timelineQuery, type Range, type HistoryEvent, type HistoryScope } from "../api/history";
import { InView } from "../components/InView";
import { Loaded, Loading } from "../components/Loaded";
import { historyText as text } from "../text/history";
import { EventDetails } from "./EventDetails";
import type { HistorySearch } from "./range";
import { Timeline } from "./Timeline";
import { useChartedHistory } from "./useChartedHistory";

const Charts = lazy(() => import("./Charts").then((module) => ({ default: module.Charts })));

/** Height of a row of charts, in pixels. */
const CHARTS_HEIGHT = 250;

/** The selected time range and instant, stored in the current page's URL. */
export function useHistorySearch(defaultRange: Range) {
  const search: HistorySearch = useSearch({ strict: false });
  const navigate = useNavigate();
  const updateSearch = (change: HistorySearch) => {
    const next = (before: HistorySearch) => ({ ...before, ...change });
    void navigate({ to: ".", search: next as never, replace: true, resetScroll: false });
  };
  return {
    range: search.range ?? defaultRange,
    atMs: search.at,
    setRange: (range: Range) => updateSearch({ range }),
    selectTime: (timeMs: number | undefined) => updateSearch({ at: timeMs } as HistorySearch),
  };
}

/** The time range selector. */
export function RangeSelect({ range, onChange }: { range: Range; onChange: (range: Range) => void }) {
  return (
    <SegmentedControl
      size="xs"
      aria-label={text.range}
      value={range}
      onChange={(value) => onChange(value)}
      data={(Object.keys(RANGES) as Range[]).map((value) => ({ value, label: text.ranges[value] }))}
    />
  );
}

interface Props {
  readonly scope: HistoryScope;
  readonly defaultRange?: Range;
  /** The section is below the fold, so charts load when it scrolls into view. */
  readonly isBelowFold?: boolean;
  /** Shows only the events. */
  readonly withoutCharts?: boolean;
}

/** Metrics charts with the events from the same period, for diagnosing incidents. */
export function HistoryPanel({
  scope,
  defaultRange = "1h",
  isBelowFold = false,
  withoutCharts = false,
}: Props) {
  const { range, atMs, setRange, selectTime } = useHistorySearch(defaultRange);
  const title = withoutCharts ? text.title : text.titleWithCharts;
  const timeline = useQuery(timelineQuery(scope.workflow, range));
  const part = scope.source ?? scope.sink;
  const all = timeline.data?.data ?? [];
  const matchesNode = (node: string | undefined) => scope.node === undefined || node === scope.node;
  const events = all.filter(
    (event) => matchesNode(event.node) && (part === undefined || event.part === part),
  );
  return (
    <Stack component="section" gap="xs" mb="lg" aria-label={title}>
      <Group justify="space-between">
        <Title order={2}>{title}</Title>
        <RangeSelect range={range} onChange={setRange} />
      </Group>
      {!withoutCharts && (
        <InView height={CHARTS_HEIGHT} eager={!isBelowFold}>
          <ScopeCharts scope={scope} range={range} events={events} onPick={selectTime} />
        </InView>
      )}
      {atMs !== undefined && (
        <EventDetails
          atMs={atMs}
          workflow={scope.workflow}
          events={all}
          onClose={() => selectTime(undefined)}
        />
      )}
      <Loaded query={timeline}>
        {({ nodes }) => (
          <Paper withBorder p="sm">
            <Timeline events={events} nodes={nodes} onPick={selectTime} />
          </Paper>
        )}
      </Loaded>
    </Stack>
  );
}

interface ScopeChartsProps {
  readonly scope: HistoryScope;
  readonly range: Range;
  readonly events: readonly HistoryEvent[];
  readonly onPick: (ms: number) => void;
}

function ScopeCharts({ scope, range, events, onPick }: ScopeChartsProps) {
  const history = useChartedHistory(scope, range);
  return (
    <Loaded query={history}>
      {(data) => (
        <Suspense fallback={<Loading />}>
          <Charts history={data} withDetails events={events} onPick={onPick} />
        </Suspense>
      )}
    </Loaded>
  );
}
