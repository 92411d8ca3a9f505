import { ScrollArea, Table } from "@mantine/core";
import { useZone } from "../app/clock";
import { Disclosure } from "../components/Disclosure";
import { absolute } from "../format/time";
import { historyText } from "../text/history";
import type { Panel } from "./curves";
import { formatValue } from "./formatValue";

const text = historyText.charts;

/** Maximum table rows. */
const ROWS_MAX = 400;

interface Props {
  readonly times: readonly number[];
  readonly panels: readonly Panel[];
}

/**
 * The chart data as a table, for screen readers and exact values. Rows are rendered only while it is open.
 */
export function ChartTable(props: Props) {
  return (
    <Disclosure label={text.table}>
      <Rows {...props} />
    </Disclosure>
  );
}

/** Newest first. */
function Rows({ times, panels }: Props) {
  const curves = panels.flatMap(({ curves, unit, hint }) =>
    curves.map((curve) => ({ ...curve, unit, hint })),
  );
  const zone = useZone((state) => state.zone);
  const rowIndexes = times
    .map((_, index) => index)
    .filter((index) => curves.some((curve) => curve.values[index] != null));
  return (
    <ScrollArea.Autosize mah={320} type="auto" viewportProps={{ tabIndex: 0, "aria-label": text.title }}>
      <Table aria-label={text.title} fz="sm">
        <Table.Thead>
          <Table.Tr>
            <Table.Th>{text.time}</Table.Th>
            {curves.map((curve) => (
              <Table.Th key={curve.key} ta="right">
                {curve.label}
                {curve.hint && ` (${curve.hint})`}
              </Table.Th>
            ))}
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {rowIndexes
            .slice(-ROWS_MAX)
            .reverse()
            .map((index) => (
              <Table.Tr key={index}>
                <Table.Td>{absolute((times[index] ?? 0) * 1000, zone).slice(5, 19)}</Table.Td>
                {curves.map((curve) => (
                  <Table.Td key={curve.key} ta="right">
                    {formatValue(curve.values[index], curve.unit)}
                  </Table.Td>
                ))}
              </Table.Tr>
            ))}
        </Table.Tbody>
      </Table>
    </ScrollArea.Autosize>
  );
}
