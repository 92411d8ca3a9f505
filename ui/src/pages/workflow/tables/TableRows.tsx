import { ActionIcon, Badge, Menu, Progress, Stack, Text } from "@mantine/core";
import { IconDots } from "@tabler/icons-react";
import type { TableStatus } from "../../../api/tables";
import { useNameOf } from "../../../app/names";
import { grouped } from "../../../format/numbers";
import { formatDuration } from "../../../format/time";
import { useCan } from "../../../app/session";
import { ActionItem } from "../../../components/Action";
import { LinkAnchor } from "../../../components/LinkAnchor";
import { ServerMessage } from "../../../components/ServerMessage";
import { StackTable, type Column } from "../../../components/StackTable";
import { Ago } from "../../../components/Time";
import { tablesText as text } from "../../../text/tables";
import { OPERATIONS, type TableAction } from "./TableActionDialog";
import { describeProgress, describeRows, stateOf, type TableState } from "./state";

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

const UNKNOWN = "–";
const WRAP = { overflowWrap: "anywhere" } as const;

/** One page of tables. One that needs attention is followed by the reasons. */
export function TableRows({
  workflow,
  tables,
  isLive,
  onAction,
}: {
  workflow: string;
  tables: readonly TableStatus[];
  /** Whether the running workflow reported them. Otherwise changes and lag are unknown (D6). */
  isLive: boolean;
  onAction: (action: TableAction) => void;
}) {
  const live = (key: "changes" | "lag", cell: (table: TableStatus) => string) => ({
    key,
    label: text.columns[key],
    alignEnd: true,
    cell: (table: TableStatus) => (isLive ? cell(table) : UNKNOWN),
  });
  const columns: Column<TableStatus>[] = [
    { key: "table", label: text.columns.table, cell: ({ name }) => <span style={WRAP}>{name}</span> },
    { key: "state", label: text.columns.state, cell: (table) => <State table={table} /> },
    { key: "rows", label: text.columns.rows, alignEnd: true, cell: (table) => <Rows table={table} /> },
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
      columns={columns}
      rowKey={({ name }) => name}
      renderExpanded={(table) =>
        (table.divergences.length > 0 || obstacleOf(table) != null) && (
          <Reasons workflow={workflow} table={table} />
        )
      }
    />
  );
}

function State({ table }: { table: TableStatus }) {
  const state = stateOf(table);
  if (!state) return UNKNOWN;
  return (
    <Badge color={STATE_COLORS[state]} variant={state === "diverged" ? "filled" : "outline"} tt="none">
      {text.states[state]}
    </Badge>
  );
}

function Rows({ table }: { table: TableStatus }) {
  if (table.percent == null) return describeRows(table);
  return (
    <Stack gap={2}>
      <span>{describeRows(table)}</span>
      <Progress value={table.percent} size="sm" aria-label={text.progressOf(table.name)} />
      <Text size="xs">{describeProgress(table)}</Text>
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

const obstacleOf = (table: TableStatus) => table.not_captured ?? table.paused;

function Reasons({ workflow, table }: { workflow: string; table: TableStatus }) {
  const nameOf = useNameOf();
  const obstacle = obstacleOf(table);
  return (
    <Stack gap={4}>
      {obstacle != null && (
        <Text size="sm" style={WRAP}>
          <ServerMessage>{obstacle}</ServerMessage>
        </Text>
      )}
      {table.divergences.map(({ cause, sink, reason, since_ms: sinceMs }) => (
        <Text key={`${cause} ${sink ?? ""}`} size="sm" style={WRAP}>
          {sink != null && text.inSink(nameOf("sink", sink))}
          <ServerMessage>{reason}</ServerMessage>
          {` (${text.since} `}
          <Ago ms={sinceMs} />
          {") "}
          {cause === "dead_letters" && (
            <LinkAnchor inherit underline="always" to="/dead-letters" search={{ workflow }}>
              {text.deadLetters(table.dead_letters)}
            </LinkAnchor>
          )}
        </Text>
      ))}
    </Stack>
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
