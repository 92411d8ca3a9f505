import { Paper, Table, VisuallyHidden } from "@mantine/core";
import { Fragment, type ReactNode } from "react";
import "./StackTable.css";

export interface Column<T> {
  readonly key: string;
  readonly label: string;
  readonly cell: (row: T) => ReactNode;
  /** The label is only for those who listen: the cell says itself what it is. */
  readonly quiet?: boolean;
  /** The cell says itself what it is, where its name does not stand above it. */
  readonly plain?: boolean;
  readonly end?: boolean;
  readonly width?: number | string;
}

/**
 * A table whose rows become blocks where there is no room: the first column that has a name on top, the others
 * beside each other below it.
 */
export function StackTable<T>({
  label,
  rows,
  columns,
  rowKey,
  below,
}: {
  label: string;
  rows: readonly T[];
  columns: readonly Column<T>[];
  rowKey: (row: T) => string;
  /** What is opened below a row, over its whole width. */
  below?: (row: T) => ReactNode;
}) {
  const main = columns.find((column) => !column.quiet)?.key;
  return (
    <Paper withBorder className="stack-table">
      <Table role="table" aria-label={label} verticalSpacing={6} highlightOnHover>
        <Table.Thead role="rowgroup">
          <Table.Tr role="row">
            {columns.map((column) => (
              <th key={column.key} role="columnheader" style={{ width: column.width }} data-end={column.end}>
                {column.quiet ? <VisuallyHidden>{column.label}</VisuallyHidden> : column.label}
              </th>
            ))}
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody role="rowgroup">
          {rows.map((row) => {
            const opened = below?.(row);
            return (
              <Fragment key={rowKey(row)}>
                <Table.Tr role="row" data-row={rowKey(row)}>
                  {columns.map((column) => (
                    <td
                      key={column.key}
                      role="cell"
                      data-main={column.key === main || undefined}
                      data-end={column.end}
                      data-label={
                        column.quiet || column.plain || column.key === main ? undefined : column.label
                      }
                    >
                      {column.cell(row)}
                    </td>
                  ))}
                </Table.Tr>
                {opened && (
                  <Table.Tr role="row" className="stack-below">
                    <td role="cell" colSpan={columns.length}>
                      {opened}
                    </td>
                  </Table.Tr>
                )}
              </Fragment>
            );
          })}
        </Table.Tbody>
      </Table>
    </Paper>
  );
}
