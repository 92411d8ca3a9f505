import { Table, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { Side } from "../api/connections";
import { sampleTable, type Sample } from "../api/discovery";
import { member, parseExact, type JsonObject } from "../format/exact";
import { bytes } from "../format/numbers";
import { Loaded } from "../components/Loaded";
import { databaseText } from "../text/databases";
import { cellOf, headersOf, type Cell } from "./cells";
import "./databases.css";

const text = databaseText.sample;

/** A table's columns and first rows, fetched once. */
export const sampleQuery = (side: Side, request: string, name: string) => ({
  queryKey: ["discovery", side, request, name],
  queryFn: () => sampleTable(side, parseExact(request) as JsonObject, name),
  retry: false,
  staleTime: Infinity,
});

/** A table's first rows, as its source would emit them. */
export function SampleRows({ config, name }: { config: string; name: string }) {
  const query = useQuery(sampleQuery("sources", config, name));
  return <Loaded query={query}>{(sample) => <Rows name={name} sample={sample} />}</Loaded>;
}

function Rows({ name, sample: { columns, rows } }: { name: string; sample: Sample }) {
  const headers = headersOf(columns, rows);
  const columnOf = (header: string) => columns.find((column) => column.name === header);
  return (
    <>
      {headers.length > 0 && (
        <div className="sample" role="region" aria-label={text.label(name)} tabIndex={0}>
          <Table fz="xs" verticalSpacing={4} horizontalSpacing="xs" aria-label={text.label(name)}>
            <Table.Thead>
              <Table.Tr>
                {headers.map((header) => (
                  <Table.Th key={header}>
                    {header}{" "}
                    <Text span size="xs" c="dimmed" fw={400}>
                      {columnOf(header)?.native ?? ""}
                      {columnOf(header)?.key && `, ${text.key}`}
                    </Text>
                  </Table.Th>
                ))}
              </Table.Tr>
            </Table.Thead>
            <Table.Tbody>
              {rows.map((row, index) => (
                <Table.Tr key={index}>
                  {headers.map((header) => (
                    <Table.Td key={header}>
                      <CellValue cell={cellOf(member(row, header), columnOf(header))} />
                    </Table.Td>
                  ))}
                </Table.Tr>
              ))}
            </Table.Tbody>
          </Table>
        </div>
      )}
      {rows.length === 0 && (
        <Text size="sm" c="dimmed">
          {text.none(name)}
        </Text>
      )}
    </>
  );
}

/** User data is always rendered as text. */
function CellValue({ cell }: { cell: Cell }) {
  if (cell.kind === "text") return cell.text;
  return (
    <span className="sample-absent">{cell.kind === "null" ? text.null : text.binary(bytes(cell.bytes))}</span>
  );
}
