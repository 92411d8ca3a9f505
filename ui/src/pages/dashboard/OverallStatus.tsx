import { Group, Paper, Text, ThemeIcon } from "@mantine/core";
import { IconAlertTriangle, IconCircleCheck } from "@tabler/icons-react";
import type { SummarizedWorkflow } from "../../app/summaries";
import { count, rate } from "../../format/numbers";
import { formatDuration } from "../../format/time";
import { WorkflowLink } from "../../components/WorkflowLink";
import { ServerMessage } from "../../components/ServerMessage";
import { HEALTH_STYLES } from "../../status/states";
import { dashboardText } from "../../text/dashboard";
import { totals } from "./order";

const strings = dashboardText.overall;

interface Props {
  readonly attention: readonly SummarizedWorkflow[];
  readonly all: readonly SummarizedWorkflow[];
}

/** How many workflows need attention, and why the most urgent one does. */
export function OverallStatus({ attention, all }: Props) {
  const [worst] = attention;
  const problemColor = worst && HEALTH_STYLES[worst.statusSummary.health].color === "red" ? "red" : "yellow";
  return (
    <Paper withBorder p="sm">
      <Group wrap="nowrap" align="flex-start" gap="sm">
        <ThemeIcon variant="light" size={40} radius="md" color={worst ? problemColor : "teal"} aria-hidden>
          {worst ? <IconAlertTriangle /> : <IconCircleCheck />}
        </ThemeIcon>
        <div>
          <Text fw={600} role="status" data-testid="summary">
            {dashboardText.summary(attention.length, all.length)}
          </Text>
          <Sentence attention={attention} all={all} />
        </div>
      </Group>
    </Paper>
  );
}

/** A one-sentence summary: the worst workflow's status, or that everything is healthy. */
function Sentence({ attention, all }: Props) {
  const [worst, ...others] = attention;
  if (!worst) {
    const { inRate, waiting, oldestMs } = totals(all);
    const old = oldestMs === undefined ? "" : strings.oldest(formatDuration(oldestMs));
    // The rate is unknown for the first few seconds.
    const rateText = inRate === undefined ? undefined : rate(inRate);
    return (
      <Text size="sm" data-testid="sentence">
        {strings.healthy(rateText, count(waiting), old)}
      </Text>
    );
  }
  const { workflow, statusSummary } = worst;
  return (
    <Text size="sm" data-testid="sentence" style={{ overflowWrap: "anywhere" }}>
      <WorkflowLink id={workflow.id} fw={600} inherit underline="always" />{" "}
      {strings.health[statusSummary.health]}
      {statusSummary.detail && ": "}
      <ServerMessage>{statusSummary.detail}</ServerMessage>.
      {others.length > 0 && ` ${strings.others(others.length)}`}
    </Text>
  );
}
