import { Paper, Table, VisuallyHidden } from "@mantine/core";
import { Fragment, type ReactNode } from "react";
import "./StackTable.css";

export interface Column<T> {
  readonly key: string;
  readonly label: string;
  readonly cell: (row: T) => ReactNode;
  /** The header is for screen readers only, because the cell is self-explanatory. */
  readonly quiet?: boolean;
  /** Omits the inline label in the stacked layout, because the cell is self-explanatory. */
  readonly plain?: boolean;
  readonly end?: boolean;
  readonly width?: number | string;
}

/** A responsive table. In narrow containers each row becomes a block, headed by the first labeled column. */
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
  /** Full-width content expanded below a row. */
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
