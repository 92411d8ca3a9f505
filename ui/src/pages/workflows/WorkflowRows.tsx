import { ActionIcon, Group, Menu, Stack, Text } from "@mantine/core";
import { IconDots } from "@tabler/icons-react";
import { useNavigate } from "@tanstack/react-router";
import { memo, useState } from "react";
import type { SortKey } from "../../api/lists";
import type { Workflow } from "../../api/workflows";
import { useSummarized, type SummarizedWorkflow } from "../../app/summaries";
import { displayName } from "../../app/names";
import type { FilterSearch } from "../../forms/list-search";
import { useCan } from "../../app/session";
import { DANGER } from "../../components/Action";
import { ActionItem } from "../../components/ActionItem";
import { count, rate } from "../../format/numbers";
import { omit } from "../../format/omit";
import { ErrorAlert } from "../../components/ErrorAlert";
import { LabeledName } from "../../components/labels/LabeledName";
import { ServerMessage } from "../../components/ServerMessage";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { checkboxColumn } from "../../components/selection/SelectionBar";
import { StackTable, type Column, type ColumnSort } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { HealthBadge } from "../../status/HealthBadge";
import { waitingMessages } from "../../status/states";
import { WorkflowTitle } from "../../status/WorkflowName";
import { text as base } from "../../text/en";
import { workflowText as text } from "../../text/workflows";
import { ConnectorLinks, type ConnectorTypes } from "./ConnectorLinks";
import { DeleteDialog } from "./DeleteDialog";
import { useExport } from "./export";
import { StartStop } from "./StartStop";
import { versionLabel } from "./versionLabel";

const idOf = ({ workflow }: SummarizedWorkflow<Workflow>) => workflow.id;

type Row = SummarizedWorkflow<Workflow>;

interface Props {
  workflows: readonly Workflow[];
  /** The types of their sources and sinks. */
  types: ConnectorTypes | undefined;
  /** The active filters and order. */
  search: FilterSearch;
  onSearch: (next: FilterSearch) => void;
  selected: SelectedIds;
  onSelect: (selected: SelectedIds) => void;
}

/** The rows of the list. */
export function WorkflowRows({ workflows, types, search, onSearch, selected, onSelect }: Props) {
  const summarized = useSummarized(workflows);
  const sortBy = (key: SortKey) => columnSort(key, search, onSearch);
  const columns: Column<Row>[] = [
    checkboxColumn({ idOf, selected, onSelect }),
    { ...nameColumn(search), sort: sortBy("name") },
    { ...HEALTH_COLUMN, sort: sortBy("health") },
    connectorsColumn(types),
    RATE_COLUMN,
    { ...BACKLOG_COLUMN, sort: sortBy("backlog") },
    ...OTHER_COLUMNS,
  ];
  return <StackTable label={base.nav.workflows} rows={summarized} columns={columns} rowKey={idOf} />;
}

/** A header sorts names from A to Z and the others worst first. A second click reverses that. */
function columnSort(key: SortKey, search: FilterSearch, onSearch: Props["onSearch"]): ColumnSort {
  const { sort = "name", reverse = false } = search;
  const isCurrent = key === sort;
  const direction = (key === "name") === reverse ? "descending" : "ascending";
  const next = { ...omit(search, "page", "reverse"), sort: key };
  return {
    direction: isCurrent ? direction : undefined,
    onSort: () => onSearch(isCurrent && !reverse ? { ...next, reverse: true } : next),
  };
}

const statusOf = ({ metrics, workflow }: Row) => metrics?.status ?? workflow.status;

const nameColumn = (within: FilterSearch): Column<Row> => ({
  key: "id",
  label: text.column.id,
  cell: (item) => (
    <LabeledName kind="workflows" row={item.workflow} filters={within}>
      <Name {...item} />
    </LabeledName>
  ),
});

const connectorsColumn = (types: ConnectorTypes | undefined): Column<Row> => ({
  key: "connectors",
  label: text.column.connectors,
  hideLabel: true,
  width: "20%",
  cell: ({ workflow }) => <ConnectorLinks workflow={workflow} types={types} />,
});

const HEALTH_COLUMN: Column<Row> = {
  key: "health",
  label: text.column.health,
  hideLabel: true,
  width: 136,
  cell: ({ statusSummary }) => <HealthBadge health={statusSummary.health} />,
};

const RATE_COLUMN: Column<Row> = {
  key: "rate",
  label: text.column.rate,
  alignEnd: true,
  isSecondary: true,
  width: 70,
  cell: ({ metrics }) => rate(metrics?.inRate),
};

const BACKLOG_COLUMN: Column<Row> = {
  key: "waiting",
  label: text.column.backlog,
  alignEnd: true,
  width: 80,
  cell: (item) => {
    const status = statusOf(item);
    return count(status ? waitingMessages(status) : null);
  },
};

const OTHER_COLUMNS: readonly Column<Row>[] = [
  {
    key: "version",
    label: text.column.version,
    isSecondary: true,
    width: 100,
    cell: (item) => {
      const { version, active, owner, owner_id: ownerId } = item.workflow;
      const node = owner ?? ownerId;
      return (
        <>
          {versionLabel(version, statusOf(item)?.version, active)}{" "}
          {node && (
            <Text size="xs" c="dimmed" style={{ overflowWrap: "anywhere" }}>
              {text.column.on(node)}
            </Text>
          )}
        </>
      );
    },
  },
  {
    key: "changed",
    label: text.column.updated,
    isSecondary: true,
    width: 100,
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

function Name({ workflow, statusSummary }: Row) {
  return (
    <Stack gap={2}>
      <WorkflowTitle id={workflow.id} name={displayName(workflow)} />
      {statusSummary.detail && (
        <Text size="xs" c="dimmed" lineClamp={3} style={{ overflowWrap: "anywhere" }}>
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
