import { Table, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { Side } from "../api/connections";
import { sampleOf, type Sample } from "../api/discovery";
import { member, parseExact, type JsonObject } from "../format/exact";
import { bytes } from "../format/numbers";
import { Loaded } from "../components/Loaded";
import { databaseText } from "../text/databases";
import { cellOf, headsOf, type Cell } from "./cells";
import "./databases.css";

const text = databaseText.sample;

/** A table's columns and first rows, fetched once. */
export const sampleQuery = (side: Side, request: string, name: string) => ({
  queryKey: ["discovery", side, request, name],
  queryFn: () => sampleOf(side, parseExact(request) as JsonObject, name),
  retry: false,
  staleTime: Infinity,
});

/** A table's first rows, as its source would emit them. */
export function SampleRows({ asked, name }: { asked: string; name: string }) {
  const query = useQuery(sampleQuery("sources", asked, name));
  return <Loaded query={query}>{(sample) => <Rows name={name} sample={sample} />}</Loaded>;
}

function Rows({ name, sample: { columns, rows } }: { name: string; sample: Sample }) {
  const heads = headsOf(columns, rows);
  const columnOf = (head: string) => columns.find((column) => column.name === head);
  return (
    <>
      {heads.length > 0 && (
        <div className="sample" role="region" aria-label={text.label(name)} tabIndex={0}>
          <Table fz="xs" verticalSpacing={4} horizontalSpacing="xs" aria-label={text.label(name)}>
            <Table.Thead>
              <Table.Tr>
                {heads.map((head) => (
                  <Table.Th key={head}>
                    {head}{" "}
                    <Text span size="xs" c="dimmed" fw={400}>
                      {columnOf(head)?.native ?? ""}
                      {columnOf(head)?.key && `, ${text.key}`}
                    </Text>
                  </Table.Th>
                ))}
              </Table.Tr>
            </Table.Thead>
            <Table.Tbody>
              {rows.map((row, index) => (
                <Table.Tr key={index}>
                  {heads.map((head) => (
                    <Table.Td key={head}>
                      <Shown cell={cellOf(member(row, head), columnOf(head))} />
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
function Shown({ cell }: { cell: Cell }) {
  if (cell.is === "text") return cell.text;
  return (
    <span className="sample-absent">{cell.is === "null" ? text.null : text.binary(bytes(cell.bytes))}</span>
  );
}
