import { Paper, Stack, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { memo } from "react";
import { timelineQuery } from "../../api/history";
import { EventDetails } from "../../history/EventDetails";
import { useHistorySearch } from "../../history/HistoryPanel";
import { Timeline } from "../../history/Timeline";
import { Loaded } from "../../components/Loaded";
import { historyText } from "../../text/history";

/** Recent events. */
export const RecentEvents = memo(function RecentEvents() {
  const { range, atMs, selectTime } = useHistorySearch("12h");
  const query = useQuery(timelineQuery(undefined, range));
  return (
    <Stack gap="xs" component="section" aria-label={historyText.title}>
      <Title order={2}>{historyText.title}</Title>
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
            <Paper withBorder p="sm">
              <Timeline events={data} nodes={nodes} onPick={selectTime} />
            </Paper>
          </>
        )}
      </Loaded>
    </Stack>
  );
});
