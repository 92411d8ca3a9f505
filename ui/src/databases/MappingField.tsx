import { Stack, Table, Text } from "@mantine/core";
import { IconAlertTriangle } from "@tabler/icons-react";
import type { Side } from "../api/connections";
import { SchemaField, type FieldProps } from "../forms/Field";
import { member, scalar, type JsonObject } from "../format/exact";
import { ServerMessage } from "../components/ServerMessage";
import { databaseText } from "../text/databases";
import { ColumnLookup, type ColumnPair } from "./ColumnLookup";
import { typeOf } from "./ColumnMatches";
import { normalizeName, holds, unmappedColumns } from "./match";

const text = databaseText.columns;

/** For sinks that match columns by name: shows the mapping and what happens to unmatched columns. */
export function MappingField({
  side,
  document,
  table: usual,
  ...props
}: FieldProps & {
  side: Side;
  document: JsonObject;
  /** The default target table. */
  table: string;
}) {
  const configValue = (name: string) => scalar(member(member(document, "config"), name));
  const table = configValue("table") || usual;
  const byName = configValue("mapping") === "auto" || (configValue("mapping") === "" && table.includes("{"));
  return (
    <Stack gap="xs">
      <SchemaField {...props} />
      {byName && (
        <Stack gap={6} component="section" aria-label={text.compare}>
          <Text size="sm" fw={600}>
            {text.compare}
          </Text>
          <ColumnLookup side={side} document={document} table={table} go={text.compareGo}>
            {(sides) => <Compared sides={sides} fresh={configValue("on_new_column") || "add"} />}
          </ColumnLookup>
        </Stack>
      )}
    </Stack>
  );
}

function Compared({ sides: { source, target }, fresh }: { sides: ColumnPair; fresh: string }) {
  if (target.length === 0) return <Text size="xs">{text.missing}</Text>;
  const names = new Set(source.map((column) => column.name));
  const empty = unmappedColumns(target, names);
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
            const found = target.find((each) => each.name === column.name);
            const similar = target.find(
              (each) => !names.has(each.name) && normalizeName(each.name) === normalizeName(column.name),
            );
            const wrong = found && !holds(column, found) && text.misfit(typeOf(column), typeOf(found));
            return (
              <Table.Tr key={column.name} data-column={column.name}>
                <Table.Td>
                  {column.name}{" "}
                  <Text span size="xs" c="dimmed">
                    {typeOf(column)}
                  </Text>
                </Table.Td>
                <Table.Td>
                  {found ? found.name : (text.fresh[fresh] ?? fresh)}
                  {(wrong || similar) && (
                    <Text size="xs" c="var(--mantine-color-yellow-light-color)">
                      <IconAlertTriangle size={12} aria-hidden />{" "}
                      <ServerMessage>{wrong || text.alike(similar?.name ?? "", column.name)}</ServerMessage>
                    </Text>
                  )}
                </Table.Td>
              </Table.Tr>
            );
          })}
        </Table.Tbody>
      </Table>
      {empty.length > 0 && (
        <Text size="xs" role="status">
          {text.unfilled(empty.join(", "))}
        </Text>
      )}
    </>
  );
}
