import { Text } from "@mantine/core";
import type { SummarizedWorkflow } from "../../app/summaries";
import { displayName } from "../../app/names";
import { rate } from "../../format/numbers";
import { ServerMessage } from "../../components/ServerMessage";
import { StackTable, type Column } from "../../components/StackTable";
import { WorkflowName } from "../../status/WorkflowName";
import { dashboardText } from "../../text/dashboard";
import { slowest } from "./order";

const strings = dashboardText.columns;

const COLUMNS: readonly Column<SummarizedWorkflow>[] = [
  {
    key: "workflow",
    label: strings.workflow,
    cell: ({ workflow, statusSummary }) => (
      <WorkflowName id={workflow.id} name={displayName(workflow)} health={statusSummary.health} />
    ),
  },
  {
    key: "says",
    label: strings.status,
    hideLabel: true,
    cell: ({ statusSummary }) =>
      statusSummary.detail && (
        <Text size="sm" c="dimmed">
          <ServerMessage>{statusSummary.detail}</ServerMessage>
        </Text>
      ),
  },
  { key: "in", label: strings.in, alignEnd: true, width: 80, cell: ({ metrics }) => rate(metrics?.inRate) },
  {
    key: "out",
    label: strings.out,
    alignEnd: true,
    width: 80,
    cell: ({ metrics }) => rate(slowest(metrics?.outRates)),
  },
];

/** Workflows that need no attention, one row each. */
export function WorkflowTable({
  title,
  summarized,
}: {
  title: string;
  summarized: readonly SummarizedWorkflow[];
}) {
  return (
    <StackTable label={title} rows={summarized} columns={COLUMNS} rowKey={({ workflow }) => workflow.id} />
  );
}
