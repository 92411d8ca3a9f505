import { ActionIcon, Group, Menu, Stack, Text } from "@mantine/core";
import { IconDots } from "@tabler/icons-react";
import { useNavigate } from "@tanstack/react-router";
import { memo, useState } from "react";
import type { Workflow } from "../../api/workflows";
import { useSummarized, type SummarizedWorkflow } from "../../app/summaries";
import { displayName } from "../../app/names";
import type { FilterSearch } from "../../forms/list-search";
import { useCan } from "../../app/session";
import { ActionItem, DANGER } from "../../components/Action";
import { count, rate } from "../../format/numbers";
import { ErrorAlert } from "../../components/ErrorAlert";
import { LabeledName } from "../../components/labels/LabeledName";
import { ServerMessage } from "../../components/ServerMessage";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { checkboxColumn } from "../../components/selection/SelectionBar";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { waitingMessages } from "../../status/states";
import { WorkflowName } from "../../status/WorkflowName";
import { text as base } from "../../text/en";
import { workflowText as text } from "../../text/workflows";
import { DeleteDialog } from "./DeleteDialog";
import { useExport } from "./export";
import { StartStop } from "./StartStop";
import { versionLabel } from "./versionLabel";

const nameOf = ({ workflow }: SummarizedWorkflow<Workflow>) => workflow.id;

interface Props {
  workflows: readonly Workflow[];
  /** The active filters. */
  filters: FilterSearch;
  selected: SelectedIds;
  onSelect: (selected: SelectedIds) => void;
}

/** The rows of the list. */
export function WorkflowRows({ workflows, filters, selected, onSelect }: Props) {
  const summarized = useSummarized(workflows);
  return (
    <StackTable
      label={base.nav.workflows}
      rows={summarized}
      columns={[checkboxColumn({ idOf: nameOf, selected, onSelect }), nameColumn(filters), ...COLUMNS]}
      rowKey={nameOf}
    />
  );
}

const statusOf = ({ metrics, workflow }: SummarizedWorkflow<Workflow>) => metrics?.status ?? workflow.status;

const nameColumn = (within: FilterSearch): Column<SummarizedWorkflow<Workflow>> => ({
  key: "id",
  label: text.column.id,
  cell: (item) => (
    <LabeledName kind="workflows" row={item.workflow} filters={within}>
      <Name {...item} />
    </LabeledName>
  ),
});

const COLUMNS: readonly Column<SummarizedWorkflow<Workflow>>[] = [
  {
    key: "version",
    label: text.column.version,
    width: 120,
    cell: (item) => versionLabel(item.workflow.version, statusOf(item)?.version, item.workflow.active),
  },
  {
    key: "owner",
    label: text.column.owner,
    width: 110,
    cell: ({ workflow }) => workflow.owner ?? workflow.owner_id ?? "–",
  },
  {
    key: "rate",
    label: text.column.rate,
    alignEnd: true,
    width: 90,
    cell: ({ metrics }) => rate(metrics?.inRate),
  },
  {
    key: "waiting",
    label: text.column.backlog,
    alignEnd: true,
    width: 90,
    cell: (item) => {
      const status = statusOf(item);
      return count(status ? waitingMessages(status) : null);
    },
  },
  {
    key: "changed",
    label: text.column.updated,
    width: 130,
    cell: ({ workflow }) => (
      <>
        <Ago ms={workflow.changed_at} />{" "}
        {workflow.changed_by && (
          <Text size="xs" c="dimmed" style={{ overflowWrap: "anywhere" }}>
            {text.column.by(workflow.changed_by)}
          </Text>
        )}
      </>
    ),
  },
  {
    key: "actions",
    label: text.column.actions,
    hideHeader: true,
    alignEnd: true,
    width: 120,
    cell: ({ workflow }) => <Actions workflow={workflow} />,
  },
];

function Name({ workflow, statusSummary }: SummarizedWorkflow<Workflow>) {
  return (
    <Stack gap={2}>
      <WorkflowName id={workflow.id} name={displayName(workflow)} health={statusSummary.health} />
      {statusSummary.detail && (
        <Text size="xs" c="dimmed" style={{ overflowWrap: "anywhere" }}>
          <ServerMessage>{statusSummary.detail}</ServerMessage>
        </Text>
      )}
    </Stack>
  );
}

/** Memoized separately from the metrics, which update twice a second. */
const Actions = memo(function Actions({ workflow }: { workflow: Workflow }) {
  const [deleting, setDeleting] = useState<Workflow>();
  const download = useExport(workflow.id);
  const canEdit = useCan()("updateWorkflow");
  const navigate = useNavigate();
  return (
    <>
      <Group gap={4} justify="flex-end" wrap="nowrap">
        <StartStop workflow={workflow} size="xs" />
        <Menu position="bottom-end">
          <Menu.Target>
            <ActionIcon variant="subtle" color="gray" size="md" aria-label={text.more(workflow.id)}>
              <IconDots size={16} />
            </ActionIcon>
          </Menu.Target>
          <Menu.Dropdown>
            <Menu.Item
              onClick={() => void navigate({ to: "/workflows/$id/edit", params: { id: workflow.id } })}
            >
              {canEdit ? base.action.edit : base.action.viewDefinition}
            </Menu.Item>
            <ActionItem operation="exportBundle" onClick={() => download.mutate()}>
              {text.export}
            </ActionItem>
            <ActionItem operation="deleteWorkflow" color={DANGER} onClick={() => setDeleting(workflow)}>
              {base.action.delete}
            </ActionItem>
          </Menu.Dropdown>
        </Menu>
      </Group>
      {download.error && <ErrorAlert error={download.error} />}
      {deleting && (
        <DeleteDialog
          workflow={deleting}
          onDone={() => setDeleting(undefined)}
          onClose={() => setDeleting(undefined)}
        />
      )}
    </>
  );
});
