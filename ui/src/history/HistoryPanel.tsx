import { Group, SegmentedControl, Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { lazy, Suspense } from "react";
import { historyQuery, RANGES, timelineQuery, type Range, type HistoryScope } from "../api/history";
import { InView } from "../components/InView";
import { Loaded } from "../components/Loaded";
import { historyText as text } from "../text/history";
import { trimLeadingGap } from "./curves";
import { EventDetails } from "./EventDetails";
import type { HistorySearch } from "./range";
import { Timeline } from "./Timeline";

const Charts = lazy(() => import("./Charts").then((module) => ({ default: module.Charts })));

/** Height of a row of charts, in pixels. */
const CHARTS_HEIGHT = 140;

/** The selected time range and instant, stored in the current page's URL. */
export function useHistorySearch(standard: Range) {
  const search: HistorySearch = useSearch({ strict: false });
  const navigate = useNavigate();
  const go = (change: HistorySearch) => {
    const next = (before: HistorySearch) => ({ ...before, ...change });
    void navigate({ to: ".", search: next as never, replace: true, resetScroll: false });
  };
  return {
    range: search.range ?? standard,
    atMs: search.at,
    setRange: (range: Range) => go({ range }),
    pick: (timeMs: number | undefined) => go({ at: timeMs } as HistorySearch),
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
  readonly whose: HistoryScope;
  readonly standard?: Range;
  /** The section is below the fold, so charts load when it scrolls into view. */
  readonly isBelow?: boolean;
}

/** Metrics charts with the events from the same period, for diagnosing incidents. */
export function HistoryPanel({ whose, standard = "1h", isBelow = false }: Props) {
  const { range, atMs, setRange, pick } = useHistorySearch(standard);
  const history = useQuery(historyQuery(whose, range));
  const timeline = useQuery(timelineQuery(whose.workflow, range));
  const part = whose.source ?? whose.sink;
  const all = timeline.data?.data ?? [];
  const isOfNode = (node: string | undefined) => whose.node === undefined || node === whose.node;
  const events = all.filter((event) => isOfNode(event.node) && (part === undefined || event.part === part));
  return (
    <Stack component="section" gap="xs" mb="lg" aria-label={text.title}>
      <Group justify="space-between">
        <Title order={2}>{text.title}</Title>
        <RangeSelect range={range} onChange={setRange} />
      </Group>
      <Loaded query={history}>
        {(found) => (
          <InView height={CHARTS_HEIGHT} isWanted={!isBelow}>
            <Suspense fallback={<Text size="sm">&nbsp;</Text>}>
              <Charts history={trimLeadingGap(found)} events={events} onPick={pick} />
            </Suspense>
          </InView>
        )}
      </Loaded>
      {atMs !== undefined && (
        <EventDetails atMs={atMs} workflow={whose.workflow} events={all} onClose={() => pick(undefined)} />
      )}
      <Loaded query={timeline}>
        {({ nodes }) => <Timeline events={events} nodes={nodes} onPick={pick} />}
      </Loaded>
    </Stack>
  );
}
