import { Button, Code, Stack, Text } from "@mantine/core";
import { useState } from "react";
import type { RowDifference, TableComparison } from "../../../api/tables";
import { useNameOf } from "../../../app/names";
import { useCan } from "../../../app/session";
import { PAGE_ROWS } from "../../../forms/list-search";
import { Pages } from "../../../forms/Listing";
import { printExact, type Json } from "../../../format/exact";
import { grouped } from "../../../format/numbers";
import { ServerMessage } from "../../../components/ServerMessage";
import { StackTable, type Column } from "../../../components/StackTable";
import { tablesText } from "../../../text/tables";
import { byOutcome, differenceCount } from "./state";

const text = tablesText.verification;
const WRAP = { overflowWrap: "anywhere" } as const;

/** Splits a list into pages. */
function usePage<T>(items: readonly T[]) {
  const [page = 1, setPage] = useState<number>();
  return {
    rows: items.slice((page - 1) * PAGE_ROWS, page * PAGE_ROWS),
    pager: items.length > PAGE_ROWS && <Pages total={items.length} page={page} onChange={setPage} />,
  };
}

/** The result for each table and sink. The order is fixed while the verification runs (D17). */
export function Comparisons({
  tables,
  isRunning,
}: {
  tables: readonly TableComparison[];
  isRunning: boolean;
}) {
  const nameOf = useNameOf();
  const { rows, pager } = usePage(isRunning ? tables : byOutcome(tables));
  const counts = (["rows", "changed", "missing", "extra", "repaired"] as const).map((key) => ({
    key,
    label: text.columns[key],
    alignEnd: true,
    cell: (comparison: TableComparison) => grouped(comparison[key]),
  }));
  const columns: Column<TableComparison>[] = [
    { key: "table", label: text.columns.table, cell: ({ table }) => <span style={WRAP}>{table}</span> },
    { key: "sink", label: text.columns.sink, cell: ({ sink }) => nameOf("sink", sink) },
    { key: "outcome", label: text.columns.outcome, cell: ({ outcome }) => text.outcomes[outcome] },
    ...counts,
  ];
  return (
    <>
      <StackTable
        label={text.results}
        rows={rows}
        columns={columns}
        rowKey={({ source, table, sink }) => `${source} ${table} ${sink}`}
        renderExpanded={(comparison) =>
          (remarksOf(comparison).length > 0 || differenceCount(comparison) > 0) && (
            <Details comparison={comparison} />
          )
        }
      />
      {pager}
    </>
  );
}

/** What a comparison could not judge, and why. */
const remarksOf = ({ message, notes, unchecked_columns: unchecked }: TableComparison) => [
  ...(message == null ? [] : [message]),
  ...unchecked.map(({ column, reason }) => text.unchecked(column, reason)),
  ...notes,
];

function Details({ comparison }: { comparison: TableComparison }) {
  const [isOpen, setOpen] = useState(false);
  const canSeeRows = useCan()("startVerification");
  const { table, differences } = comparison;
  return (
    <Stack gap={4}>
      {remarksOf(comparison).map((remark) => (
        <Text key={remark} size="sm" c="dimmed" style={WRAP}>
          <ServerMessage>{remark}</ServerMessage>
        </Text>
      ))}
      {differenceCount(comparison) > 0 && !canSeeRows && (
        <Text size="sm" c="dimmed">
          {text.rowsHidden}
        </Text>
      )}
      {differences.length > 0 && (
        <Button
          variant="subtle"
          size="compact-sm"
          maw="100%"
          style={{ alignSelf: "start" }}
          aria-expanded={isOpen}
          onClick={() => setOpen(!isOpen)}
        >
          {isOpen ? text.hideRows(table) : text.showRows(table)}
        </Button>
      )}
      {isOpen && <Differences comparison={comparison} />}
    </Stack>
  );
}

function Differences({ comparison }: { comparison: TableComparison }) {
  const strings = tablesText.differences;
  const listed = comparison.differences.map((difference, index) => ({ difference, index }));
  const { rows, pager } = usePage(listed);
  const columns: Column<(typeof listed)[number]>[] = [
    { key: "key", label: strings.columns.key, cell: ({ difference }) => <Key difference={difference} /> },
    { key: "kind", label: strings.columns.kind, cell: ({ difference }) => strings.kinds[difference.kind] },
    {
      key: "columns",
      label: strings.columns.columns,
      cell: ({ difference }) => (
        <div>
          {difference.columns.map(({ column, expected, actual }) => (
            <div key={column} style={WRAP}>
              <b>{column}</b>
              {`: ${strings.expected} `}
              {expected == null ? strings.absent : <Code>{expected}</Code>}
              {`, ${strings.actual} `}
              {actual == null ? strings.absent : <Code>{actual}</Code>}
            </div>
          ))}
        </div>
      ),
    },
  ];
  return (
    <>
      <StackTable
        label={strings.label(comparison.table)}
        rows={rows}
        columns={columns}
        rowKey={({ index }) => String(index)}
      />
      {pager}
      {listed.length < differenceCount(comparison) && (
        <Text size="sm" c="dimmed">
          {text.rowsListed(listed.length, differenceCount(comparison))}
        </Text>
      )}
    </>
  );
}

function Key({ difference }: { difference: RowDifference }) {
  const entries = Object.entries(difference.key);
  const parts = entries.map(([column, value]) => `${column} = ${printExact(value as Json)}`);
  return <Code style={WRAP}>{parts.join(", ")}</Code>;
}
