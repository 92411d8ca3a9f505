import { NativeSelect, Table, Text } from "@mantine/core";
import { IconAlertTriangle } from "@tabler/icons-react";
import type { Column } from "../api/discovery";
import type { Json } from "../format/exact";
import { databaseText } from "../text/databases";
import { remapColumn, targetOf } from "./columns";
import type { ColumnPair } from "./ColumnLookup";
import { canHoldMapped, unmappedColumns } from "./match";

const text = databaseText.columns;

/** The option value for a skipped column. */
const SKIPPED = "";

/** Formats a column's type for display. */
export const typeOf = ({ native, kind, list }: Column) => native || `${kind}${list ? "[]" : ""}`;

/** Each source column with its target column and any type mismatch. */
export function ColumnMatches({
  columns: { source, target },
  value,
  onChange,
}: {
  columns: ColumnPair;
  value: Json | undefined;
  onChange: (next: Json | undefined) => void;
}) {
  const entries = Array.isArray(value) ? value : [];
  const willCreateTable = target.length === 0;
  const columnNames = (willCreateTable ? source : target).map((column) => column.name);
  const mapped = new Set(source.flatMap(({ name }) => targetOf(entries, name) ?? []));
  const unmapped = unmappedColumns(target, mapped);
  if (source.length === 0) return null;
  return (
    <>
      {willCreateTable && <Text size="xs">{text.missing}</Text>}
      <Table fz="sm" verticalSpacing={4} layout="fixed" aria-label={text.label}>
        <Table.Thead>
          <Table.Tr>
            <Table.Th>{text.from}</Table.Th>
            <Table.Th>{text.to}</Table.Th>
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {source.map((column) => {
            const to = targetOf(entries, column.name);
            const targetColumn = target.find((item) => item.name === to);
            const names = to === undefined || columnNames.includes(to) ? columnNames : [...columnNames, to];
            return (
              <Table.Tr key={column.name} data-column={column.name}>
                <Table.Td style={{ overflowWrap: "anywhere", verticalAlign: "top" }}>
                  {column.name}{" "}
                  <Text span size="xs" c="dimmed">
                    {typeOf(column)}
                  </Text>
                </Table.Td>
                <Table.Td>
                  <NativeSelect
                    size="xs"
                    aria-label={text.target(column.name)}
                    value={to ?? SKIPPED}
                    onChange={({ currentTarget: { value: next } }) => {
                      const remapped = remapColumn(
                        entries,
                        column,
                        next === SKIPPED ? undefined : next,
                        target,
                      );
                      onChange(remapped.length === 0 ? undefined : remapped);
                    }}
                    data={[
                      { value: SKIPPED, label: text.skip },
                      ...names.map((name) => ({ value: name, label: name })),
                    ]}
                  />
                  {targetColumn && !canHoldMapped(column, targetColumn) && (
                    <Text size="xs" c="var(--mantine-color-yellow-light-color)" mt={2}>
                      <IconAlertTriangle size={12} aria-hidden /> {describeMismatch(column, targetColumn)}
                    </Text>
                  )}
                </Table.Td>
              </Table.Tr>
            );
          })}
        </Table.Tbody>
      </Table>
      {unmapped.length > 0 && (
        <Text size="xs" role="status">
          {text.unmapped(unmapped.join(", "))}
        </Text>
      )}
    </>
  );
}

const describeMismatch = (from: Column, to: Column) =>
  from.kind === "bytes" ? text.bytes : text.typeMismatch(typeOf(from), typeOf(to));
