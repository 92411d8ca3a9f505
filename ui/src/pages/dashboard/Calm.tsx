import { Text } from "@mantine/core";
import type { Judged } from "../../app/verdicts";
import { rate } from "../../format/numbers";
import { Said } from "../../parts/Said";
import { StackTable, type Column } from "../../parts/StackTable";
import { WorkflowName } from "../../status/WorkflowName";
import { dashboardText } from "../../text/dashboard";
import { slowest } from "./order";

const words = dashboardText.figures;

const COLUMNS: readonly Column<Judged>[] = [
  {
    key: "workflow",
    label: words.workflow,
    cell: ({ workflow, verdict }) => <WorkflowName id={workflow.id} standing={verdict.standing} />,
  },
  {
    key: "says",
    label: words.says,
    plain: true,
    cell: ({ verdict }) =>
      verdict.detail && (
        <Text size="sm" c="dimmed">
          <Said>{verdict.detail}</Said>
        </Text>
      ),
  },
  { key: "in", label: words.in, end: true, width: 80, cell: ({ pulse }) => rate(pulse?.inRate) },
  { key: "out", label: words.out, end: true, width: 80, cell: ({ pulse }) => rate(slowest(pulse?.outRates)) },
];

/** Workflows that need no attention, one row each. */
export function Calm({ title, judged }: { title: string; judged: readonly Judged[] }) {
  return <StackTable label={title} rows={judged} columns={COLUMNS} rowKey={({ workflow }) => workflow.id} />;
}
