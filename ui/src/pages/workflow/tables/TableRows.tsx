import { ActionIcon, Badge, Group, Menu, Progress, Stack } from "@mantine/core";
import { IconDots } from "@tabler/icons-react";
import type { TableStatus } from "../../../api/tables";
import { grouped } from "../../../format/numbers";
import { formatDuration } from "../../../format/time";
import { useCan } from "../../../app/session";
import { ActionItem } from "../../../components/ActionItem";
import { ServerMessage } from "../../../components/ServerMessage";
import { StackTable, type Column } from "../../../components/StackTable";
import { Ago } from "../../../components/Time";
import { tablesText as text } from "../../../text/tables";
import { OPERATIONS, type TableAction } from "./TableActionDialog";
import { problemsOf } from "./remedy";
import { TableProblems, type TableContext } from "./TableProblems";
import { describeProgress, describeRows, percentOf, stateOf, type TableState } from "./state";

const STATE_COLORS: Readonly<Record<TableState, string>> = {
  diverged: "red",
  unverified: "red",
  paused: "red",
  notCaptured: "red",
  repairing: "blue",
  pending: "gray",
  snapshotting: "blue",
  streaming: "teal",
  copied: "teal",
};

const FILE_COLUMNS = ["table", "state", "rows"];

const UNKNOWN = "–";
const WRAP = { overflowWrap: "anywhere" } as const;

/** One page of tables. One that needs attention is followed by the reasons. */
export function TableRows({ tables, ...context }: TableContext & { tables: readonly TableStatus[] }) {
  const { source, isLive, onAction } = context;
  const live = (key: "changes" | "lag", cell: (table: TableStatus) => string) => ({
    key,
    label: text.columns[key],
    alignEnd: true,
    cell: (table: TableStatus) => (isLive ? cell(table) : UNKNOWN),
  });
  const columns: Column<TableStatus>[] = [
    {
      key: "table",
      label: text.columns.table,
      width: "18%",
      cell: ({ name }) => <span style={WRAP}>{name}</span>,
    },
    { key: "state", label: text.columns.state, cell: (table) => <State table={table} /> },
    {
      key: "rows",
      label: text.columns.rows,
      width: source.isFile ? "50%" : "18%",
      cell: (table) => <Rows table={table} />,
    },
    live("changes", ({ changes }) => grouped(changes)),
    live("lag", ({ lag_ms: lagMs }) => (lagMs === 0 ? text.noLag : formatDuration(lagMs))),
    { key: "schema", label: text.columns.schemaChange, cell: (table) => <SchemaChange table={table} /> },
    { key: "verified", label: text.columns.verification, cell: (table) => <Verified table={table} /> },
    {
      key: "actions",
      label: text.columns.actions,
      hideHeader: true,
      alignEnd: true,
      cell: (table) => isLive && <Actions table={table} onAction={onAction} />,
    },
  ];
  return (
    <StackTable
      label={text.title}
      rows={tables}
      columns={source.isFile ? columns.filter(({ key }) => FILE_COLUMNS.includes(key)) : columns}
      rowKey={({ name }) => name}
      renderExpanded={(table) => problemsOf(table).length > 0 && <TableProblems {...context} table={table} />}
    />
  );
}

function State({ table }: { table: TableStatus }) {
  const state = stateOf(table);
  if (!state) return UNKNOWN;
  return (
    <Badge
      color={STATE_COLORS[state]}
      variant={state === "diverged" ? "filled" : "outline"}
      tt="none"
      miw="max-content"
    >
      {text.states[state]}
    </Badge>
  );
}

function Rows({ table }: { table: TableStatus }) {
  const state = stateOf(table);
  if (state === "notCaptured") return UNKNOWN;
  if (!state || table.phase == null) return describeRows(table);
  return (
    <Stack gap={2} miw={160}>
      <Progress
        value={percentOf(table)}
        color={STATE_COLORS[state]}
        aria-label={text.progressOf(table.name)}
      />
      <Group gap="xs" justify="space-between" fz="xs">
        <span>{describeRows(table)}</span>
        <span>{describeProgress(table)}</span>
      </Group>
    </Stack>
  );
}

function SchemaChange({ table: { last_schema_change: change } }: { table: TableStatus }) {
  if (!change) return UNKNOWN;
  return (
    <span style={WRAP}>
      <Ago ms={change.at_ms} />
      {": "}
      <ServerMessage>{change.detail}</ServerMessage>
    </span>
  );
}

function Verified({ table: { last_verification: verification } }: { table: TableStatus }) {
  if (!verification) return text.never;
  return (
    <span>
      <Ago ms={verification.finished_ms} />
      {`: ${text.verdict(verification.outcome, verification.differences)}`}
    </span>
  );
}

function Actions({ table, onAction }: { table: TableStatus; onAction: (action: TableAction) => void }) {
  if (!useCan()("takeSnapshot")) return null;

  const kinds: TableAction["kind"][] = ["verify", "repair", "snapshot"];
  if (table.divergences.length > 0) kinds.push("markRepaired");
  return (
    <Menu position="bottom-end">
      <Menu.Target>
        <ActionIcon variant="subtle" color="gray" aria-label={text.actionsFor(table.name)}>
          <IconDots size={16} aria-hidden />
        </ActionIcon>
      </Menu.Target>
      <Menu.Dropdown>
        {kinds.map((kind) => (
          <ActionItem
            key={kind}
            operation={OPERATIONS[kind]}
            onClick={() => onAction({ kind, table: table.name })}
          >
            {text.actions[kind].label}
          </ActionItem>
        ))}
      </Menu.Dropdown>
    </Menu>
  );
}
