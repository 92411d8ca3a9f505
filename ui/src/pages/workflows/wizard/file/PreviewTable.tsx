import { NativeSelect, Paper, Table, Text, TextInput } from "@mantine/core";
import { fileText as text } from "../../../../text/files";
import classes from "../wizard.module.css";
import type { PreviewProps } from "./source";

/** A select is otherwise as wide as its longest option, which would push columns out of view. */
const TYPE_WIDTHS: Readonly<Record<string, number>> = { date_time: 114, instant: 154 };

/** With more columns, some of the table is out of view. */
const VISIBLE_COLUMNS_MAX = 6;

const NUMBERS = ["integer", "decimal", "float"];

/** The first rows as they will be written. A wide file's types are above them, so that all are in view. */
export function PreviewTable(props: PreviewProps) {
  const { columns, sample, dialect } = props.preview;
  const { null_values: nullValues } = props.settings;
  const notes = [
    text.sampled(sample.length),
    dialect?.skipped_lines ? text.skipped(dialect.skipped_lines) : "",
    nullValues ? text.nullValues(nullValues) : "",
  ];
  const isWide = columns.length > VISIBLE_COLUMNS_MAX;
  return (
    <>
      {isWide && (
        <div role="group" aria-label={text.columns} className={classes["types"]}>
          {columns.map((column, index) => (
            <div key={index} title={column.name}>
              <ColumnSettings {...props} {...column} index={index} width="100%" />
            </div>
          ))}
        </div>
      )}
      <Paper
        withBorder
        className={classes["preview"]}
        {...(isWide ? { tabIndex: 0, role: "region", "aria-label": text.preview } : {})}
      >
        <Table stickyHeader withColumnBorders tabularNums verticalSpacing={5} aria-label={text.preview}>
          <Table.Thead>
            <Table.Tr>
              {columns.map((column, index) => (
                <Table.Th key={index} scope="col">
                  {isWide ? (
                    column.name
                  ) : (
                    <ColumnSettings
                      {...props}
                      {...column}
                      index={index}
                      width={TYPE_WIDTHS[column.kind] ?? 94}
                    />
                  )}
                </Table.Th>
              ))}
            </Table.Tr>
          </Table.Thead>
          <Table.Tbody>
            {sample.map((cells, row) => (
              <Table.Tr key={row}>
                {columns.map(({ name, kind }, index) => (
                  <Table.Td key={name} ta={NUMBERS.includes(kind) ? "end" : "start"}>
                    {cells[index] ?? (
                      <Text span inherit c="dimmed" fs="italic">
                        {text.null}
                      </Text>
                    )}
                  </Table.Td>
                ))}
              </Table.Tr>
            ))}
          </Table.Tbody>
        </Table>
      </Paper>
      <Text size="xs" c="dimmed">
        {notes.join(" ")}
      </Text>
    </>
  );
}

/** A column's name and type. */
function ColumnSettings({
  preview,
  settings,
  onChange,
  index,
  kind,
  name: readName,
  width,
}: PreviewProps & { index: number; name: string; kind: string; width: number | string }) {
  // The preview lags behind the settings while the file is read again.
  const names = settings.columns ?? preview.columns.map((column) => column.name);
  const name = names[index] ?? readName;
  const types = new Map(Object.entries(settings.column_types ?? {}));
  const kinds = new Set([...Object.keys(text.types), kind]);

  const rename = (input: HTMLInputElement) => {
    const next = input.value.trim();
    if (next === "" || names.includes(next)) {
      input.value = name;
      return;
    }
    const renamed = [...types].map(([column, type]) => [column === name ? next : column, type] as const);
    onChange({ columns: names.with(index, next), column_types: Object.fromEntries(renamed) });
  };

  return (
    <>
      {settings.has_header === false ? (
        <TextInput
          key={name}
          size="xs"
          aria-label={text.nameOf(index)}
          defaultValue={name}
          onBlur={(event) => rename(event.currentTarget)}
          onKeyDown={(event) => {
            if (event.key !== "Enter") return;
            event.preventDefault();
            rename(event.currentTarget);
          }}
        />
      ) : (
        name
      )}
      <NativeSelect
        size="xs"
        mt={4}
        fw={400}
        w={width}
        aria-label={text.typeOf(name)}
        value={types.get(name) ?? kind}
        data={[...kinds].map((value) => ({ value, label: text.types[value] ?? value }))}
        onChange={(event) =>
          onChange({ column_types: { ...settings.column_types, [name]: event.currentTarget.value } })
        }
      />
    </>
  );
}
