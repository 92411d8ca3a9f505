import { Button, Group, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import {
  connectionsQuery,
  briefConnectorsQuery,
  documentOf,
  OPERATIONS,
  type Connection,
  type Side,
} from "../../api/connections";
import { useCan } from "../../app/session";
import { useConnectionUsage } from "../../app/connectionUsage";
import { KindIcon } from "../../canvas/KindIcon";
import { pageOf, type FilterSearch } from "../../forms/list-search";
import { namesOf } from "../../format/connection";
import { Empty } from "../../components/Empty";
import { LabeledName } from "../../components/labels/LabeledName";
import { LinkAnchor } from "../../components/LinkAnchor";
import { Listing } from "../../components/listing/Listing";
import { Page } from "../../components/Page";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { checkboxColumn } from "../../components/selection/SelectionBar";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { connectionText as text } from "../../text/connections";
import { text as base } from "../../text/en";
import { BULK_ACTIONS } from "./bulkActions";
import { ConnectionStatus } from "./ConnectionStatus";

/** The list of sources or sinks. */
export function ConnectionsPage({ side, search }: { side: Side; search: FilterSearch }) {
  const strings = text.side[side];
  const query = useQuery(connectionsQuery(side, pageOf(search)));
  return (
    <Page title={strings.title} actions={<Create side={side} />}>
      <Listing
        kind={side}
        search={search}
        query={query}
        bulkActions={BULK_ACTIONS[side]}
        rows={(rows, selected, onSelect) => (
          <Rows side={side} rows={rows} filters={search} selected={selected} onSelect={onSelect} />
        )}
        emptyState={
          <Empty title={base.state.none(strings.singular)} action={<Create side={side} />}>
            {strings.emptyHint}
          </Empty>
        }
      />
    </Page>
  );
}

function Create({ side }: { side: Side }) {
  const can = useCan()(OPERATIONS[side].create);
  if (!can) return null;
  return (
    <Button component={Link} to={`/${side}/-new`}>
      {text.side[side].create}
    </Button>
  );
}

function Name({ side, row }: { side: Side; row: Connection }) {
  const { title, subtitle } = namesOf(documentOf(row));
  return (
    <div>
      <LinkAnchor
        to={`/${side}/$id`}
        params={{ id: row.id }}
        size="sm"
        fw={600}
        c="var(--mantine-color-text)"
      >
        {title}
      </LinkAnchor>
      <Text size="xs" c="dimmed" style={{ overflowWrap: "anywhere" }}>
        {subtitle}
      </Text>
    </div>
  );
}

const idOf = (row: Connection) => row.id;

interface RowsProps {
  side: Side;
  rows: readonly Connection[];
  /** The active filters. */
  filters: FilterSearch;
  selected: SelectedIds;
  onSelect: (selected: SelectedIds) => void;
}

function Rows({ side, rows, filters, selected, onSelect }: RowsProps) {
  const { data: connectors } = useQuery(briefConnectorsQuery);
  const usages = useConnectionUsage(side);
  const kind = (type: string) =>
    connectors?.find((connector) => `${connector.direction}s` === side && connector.type === type)?.title ??
    type;
  const columns: Column<Connection>[] = [
    checkboxColumn({ idOf, selected, onSelect }),
    {
      key: "name",
      label: text.column.id,
      cell: (row) => (
        <LabeledName kind={side} row={row} filters={filters}>
          <Name side={side} row={row} />
        </LabeledName>
      ),
    },
    {
      key: "kind",
      label: text.column.type,
      hideLabel: true,
      cell: (row) => (
        <Group gap={8} wrap="nowrap">
          <KindIcon type={row.type} size={20} />
          {kind(row.type)}
        </Group>
      ),
    },
    {
      key: "state",
      label: text.column.state,
      cell: (row) => <ConnectionStatus usages={usages?.get(row.id)} />,
    },
    { key: "changed", label: text.column.updated, width: 120, cell: (row) => <Ago ms={row.changed_at} /> },
  ];
  return <StackTable label={text.side[side].title} rows={rows} columns={columns} rowKey={idOf} />;
}
