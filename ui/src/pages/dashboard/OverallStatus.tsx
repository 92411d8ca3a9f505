import { Text } from "@mantine/core";
import type { SummarizedWorkflow } from "../../app/summaries";
import { count, rate } from "../../format/numbers";
import { formatDuration } from "../../format/time";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import { dashboardText } from "../../text/dashboard";
import { totals } from "./order";

const strings = dashboardText.overall;

/** A one-sentence summary: the worst workflow's status, or that everything is healthy. */
export function OverallStatus({
  attention,
  all,
}: {
  attention: readonly SummarizedWorkflow[];
  all: readonly SummarizedWorkflow[];
}) {
  const [worst, ...others] = attention;
  if (!worst) {
    const { inRate, waiting, oldestMs } = totals(all);
    const old = oldestMs === undefined ? "" : strings.oldest(formatDuration(oldestMs));
    // The rate is unknown for the first few seconds.
    const rateText = inRate === undefined ? undefined : rate(inRate);
    return <Text data-testid="sentence">{strings.healthy(rateText, count(waiting), old)}</Text>;
  }
  const { workflow, statusSummary } = worst;
  return (
    <Text data-testid="sentence" style={{ overflowWrap: "anywhere" }}>
      <LinkAnchor to="/workflows/$id" params={{ id: workflow.id }} fw={600} inherit underline="always">
        {workflow.id}
      </LinkAnchor>{" "}
      {strings.health[statusSummary.health]}
      {statusSummary.detail && ": "}
      <ServerMessage>{statusSummary.detail}</ServerMessage>.
      {others.length > 0 && ` ${strings.others(others.length)}`}
    </Text>
  );
}
