import { Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { memo } from "react";
import { timelineQuery } from "../../api/history";
import { Loaded } from "../../components/Loaded";
import { Charts } from "../../history/Charts";
import { useHistorySearch } from "../../history/HistoryPanel";
import { useChartedHistory } from "../../history/useChartedHistory";
import { historyText } from "../../text/history";

/** Throughput, lag and errors of all workflows over the selected time range. */
export const Trends = memo(function Trends() {
  const { range, selectTime } = useHistorySearch("12h");
  const history = useChartedHistory({}, range);
  const timeline = useQuery(timelineQuery(undefined, range));
  return (
    <Stack gap={4} component="section" aria-label={historyText.charts.title}>
      <Loaded query={history}>
        {(data) => <Charts history={data} events={timeline.data?.data ?? []} onPick={selectTime} />}
      </Loaded>
    </Stack>
  );
});
