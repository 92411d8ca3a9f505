import { Stack, Table, Text } from "@mantine/core";
import { IconAlertTriangle } from "@tabler/icons-react";
import type { Side } from "../api/connections";
import { SchemaField, type FieldProps } from "../forms/Field";
import { member, scalar, type JsonObject } from "../format/exact";
import { ServerMessage } from "../components/ServerMessage";
import { databaseText } from "../text/databases";
import { ColumnLookup, type ColumnPair } from "./ColumnLookup";
import { typeOf } from "./ColumnMatches";
import { normalizeName, canHold, unmappedColumns } from "./match";

const text = databaseText.columns;

/** For sinks that match columns by name: shows the mapping and what happens to unmatched columns. */
export function MappingField({
  side,
  document,
  table: defaultTable,
  ...props
}: FieldProps & {
  side: Side;
  document: JsonObject;
  /** The default target table. */
  table: string;
}) {
  const configValue = (name: string) => scalar(member(member(document, "config"), name));
  const table = configValue("table") || defaultTable;
  const byName = configValue("mapping") === "auto" || (configValue("mapping") === "" && table.includes("{"));
  return (
    <Stack gap="xs">
      <SchemaField {...props} />
      {byName && (
        <Stack gap={6} component="section" aria-label={text.compare}>
          <Text size="sm" fw={600}>
            {text.compare}
          </Text>
          <ColumnLookup side={side} document={document} table={table} submitLabel={text.compareSubmit}>
            {(columns) => (
              <ColumnComparison columns={columns} onNewColumn={configValue("on_new_column") || "add"} />
            )}
          </ColumnLookup>
        </Stack>
      )}
    </Stack>
  );
}

function ColumnComparison({
  columns: { source, target },
  onNewColumn,
}: {
  columns: ColumnPair;
  onNewColumn: string;
}) {
  if (target.length === 0) return <Text size="xs">{text.missing}</Text>;
  const names = new Set(source.map((column) => column.name));
  const unmapped = unmappedColumns(target, names);
  return (
    <>
      <Table fz="sm" verticalSpacing={4} layout="fixed" aria-label={text.label}>
        <Table.Thead>
          <Table.Tr>
            <Table.Th>{text.from}</Table.Th>
            <Table.Th>{text.to}</Table.Th>
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody style={{ overflowWrap: "anywhere" }}>
          {source.map((column) => {
            const targetColumn = target.find((item) => item.name === column.name);
            const similar = target.find(
              (item) => !names.has(item.name) && normalizeName(item.name) === normalizeName(column.name),
            );
            const mismatch =
              targetColumn &&
              !canHold(column, targetColumn) &&
              text.typeMismatch(typeOf(column), typeOf(targetColumn));
            return (
              <Table.Tr key={column.name} data-column={column.name}>
                <Table.Td>
                  {column.name}{" "}
                  <Text span size="xs" c="dimmed">
                    {typeOf(column)}
                  </Text>
                </Table.Td>
                <Table.Td>
                  {targetColumn ? targetColumn.name : (text.onNewColumn[onNewColumn] ?? onNewColumn)}
                  {(mismatch || similar) && (
                    <Text size="xs" c="var(--mantine-color-yellow-light-color)">
                      <IconAlertTriangle size={12} aria-hidden />{" "}
                      <ServerMessage>
                        {mismatch || text.similarColumn(similar?.name ?? "", column.name)}
                      </ServerMessage>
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
