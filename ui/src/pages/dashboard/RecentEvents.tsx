import { Group, Stack, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { memo } from "react";
import { timelineQuery } from "../../api/history";
import { EventDetails } from "../../history/EventDetails";
import { RangeSelect, useHistorySearch } from "../../history/HistoryPanel";
import { Timeline } from "../../history/Timeline";
import { Loaded } from "../../components/Loaded";
import { historyText } from "../../text/history";

/** Recent events. */
export const RecentEvents = memo(function RecentEvents() {
  const { range, atMs, setRange, selectTime } = useHistorySearch("12h");
  const query = useQuery(timelineQuery(undefined, range));
  return (
    <Stack gap="xs" component="section" aria-label={historyText.title}>
      <Group justify="space-between">
        <Title order={2}>{historyText.title}</Title>
        <RangeSelect range={range} onChange={setRange} />
      </Group>
      <Loaded query={query}>
        {({ data, nodes }) => (
          <>
            {atMs !== undefined && (
              <EventDetails
                atMs={atMs}
                workflow={undefined}
                events={data}
                onClose={() => selectTime(undefined)}
              />
            )}
            <Timeline events={data} nodes={nodes} onPick={selectTime} />
          </>
        )}
      </Loaded>
    </Stack>
  );
});
