import { Group, Stack, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { memo } from "react";
import { timelineQuery } from "../../api/history";
import { Moment } from "../../history/Moment";
import { Ranges, usePast } from "../../history/Past";
import { Timeline } from "../../history/Timeline";
import { Loaded } from "../../parts/Loaded";
import { historyText } from "../../text/history";

/** Recent events. */
export const Lately = memo(function Lately() {
  const { range, atMs, setRange, pick } = usePast("12h");
  const query = useQuery(timelineQuery(undefined, range));
  return (
    <Stack gap="xs" component="section" aria-label={historyText.title}>
      <Group justify="space-between">
        <Title order={2}>{historyText.title}</Title>
        <Ranges range={range} onChange={setRange} />
      </Group>
      <Loaded query={query}>
        {({ data, nodes }) => (
          <>
            {atMs !== undefined && (
              <Moment atMs={atMs} workflow={undefined} events={data} onClose={() => pick(undefined)} />
            )}
            <Timeline events={data} nodes={nodes} onPick={pick} />
          </>
        )}
      </Loaded>
    </Stack>
  );
});
