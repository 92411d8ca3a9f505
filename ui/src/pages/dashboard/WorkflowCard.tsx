import { Stack, Text } from "@mantine/core";
import { memo, type ReactNode } from "react";
import { displayName } from "../../app/names";
import type { SummarizedWorkflow } from "../../app/summaries";
import { count, rate } from "../../format/numbers";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import { waitingMessages } from "../../status/states";
import { WorkflowName } from "../../status/WorkflowName";
import { dashboardText } from "../../text/dashboard";
import { slowest, statusOf } from "./order";
import classes from "./WorkflowCard.module.css";

/** A workflow's status summary, throughput and backlog. */
export function WorkflowCard(summarized: SummarizedWorkflow) {
  const { workflow, metrics, statusSummary } = summarized;
  const status = statusOf(summarized);

  const strings = dashboardText.columns;
  return (
    <div className={classes["card"]}>
      <Stack gap={4} className={classes["words"] ?? ""}>
        <WorkflowName id={workflow.id} name={displayName(workflow)} health={statusSummary.health} />
        {statusSummary.detail && (
          <Text size="sm" className={classes["name"] ?? ""}>
            <ServerMessage>{statusSummary.detail}</ServerMessage>
          </Text>
        )}
      </Stack>
      <dl className={classes["figures"]}>
        <Metric name={strings.in}>{rate(metrics?.inRate)}</Metric>
        <Metric name={strings.out}>{rate(slowest(metrics?.outRates))}</Metric>
        <Metric name={strings.backlog}>{count(status ? waitingMessages(status) : null)}</Metric>
        <DeadLetterMetric workflow={workflow.id} deadLetters={status?.dead_letters} />
      </dl>
    </div>
  );
}

const DeadLetterMetric = memo(function DeadLetterMetric({
  workflow,
  deadLetters,
}: {
  workflow: string;
  deadLetters: number | null | undefined;
}) {
  return (
    <Metric name={dashboardText.columns.deadLetters}>
      {deadLetters == null || deadLetters === 0 ? (
        count(deadLetters)
      ) : (
        <LinkAnchor to="/dead-letters" search={{ workflow }} inherit c="var(--mantine-color-red-text)">
          {dashboardText.deadLetters(count(deadLetters))}
        </LinkAnchor>
      )}
    </Metric>
  );
});

const Metric = memo(function Metric({ name, children }: { name: string; children: ReactNode }) {
  return (
    <div>
      <Text component="dt" size="xs" c="dimmed">
        {name}
      </Text>
      <Text component="dd" size="sm" m={0}>
        {children}
      </Text>
    </div>
  );
});
