import { Checkbox, CloseButton, Table, Text, TextInput } from "@mantine/core";
import { useContext, useId } from "react";
import { ServerMessage } from "../components/ServerMessage";
import { scalar, type Json, type JsonObject } from "../format/exact";
import { FormContext } from "../forms/Field";
import { withMember } from "../forms/schema";
import { databaseText } from "../text/databases";
import { SQL_TYPES } from "./infer";

const text = databaseText.entries;

const TEXT_KEYS = ["source_field", "target_column", "data_type"] as const;

interface Props {
  readonly pointer: string;
  readonly entries: readonly JsonObject[];
  readonly onChange: (next: Json | undefined) => void;
}

/** A sink's columns, one line each: the field, the column, its type, and whether it is part of the key. */
export function ColumnEntries({ pointer, entries, onChange }: Props) {
  const { problems, readOnly } = useContext(FormContext);
  const typeList = useId();
  if (entries.length === 0) return null;

  const row = (entry: JsonObject, index: number) => {
    const name = scalar(entry["source_field"]) || String(index + 1);
    const set = (key: string, next: Json | undefined) =>
      onChange(entries.with(index, withMember(entry, key, next)));
    return (
      <Table.Tr key={index}>
        {TEXT_KEYS.map((key) => {
          const id = `${pointer}/${index}/${key}`;
          const error = problems.find((problem) => problem.pointer === id && !problem.warning);
          return (
            <Table.Td key={key} style={{ verticalAlign: "top" }}>
              <TextInput
                id={id}
                size="xs"
                aria-label={`${text[key]}: ${name}`}
                {...(key === "data_type" ? { list: typeList, placeholder: text.defaultType } : {})}
                autoComplete="off"
                styles={{ input: { paddingInline: 6 } }}
                disabled={readOnly}
                error={error && <ServerMessage>{error.message}</ServerMessage>}
                value={scalar(entry[key])}
                onChange={(event) => set(key, event.currentTarget.value || undefined)}
              />
            </Table.Td>
          );
        })}
        <Table.Td>
          <Checkbox
            ms={3}
            aria-label={`${text.key}: ${name}`}
            disabled={readOnly}
            checked={entry["is_primary_key"] === true}
            onChange={(event) => set("is_primary_key", event.currentTarget.checked || undefined)}
          />
        </Table.Td>
        <Table.Td>
          {!readOnly && (
            <CloseButton
              size={24}
              aria-label={text.remove(name)}
              onClick={() => onChange(entries.length > 1 ? entries.toSpliced(index, 1) : undefined)}
            />
          )}
        </Table.Td>
      </Table.Tr>
    );
  };
  return (
    <>
      <Table fz="xs" horizontalSpacing={2} verticalSpacing={2} layout="fixed" withRowBorders={false}>
        <Table.Thead>
          <Table.Tr>
            <Table.Th>{text.source_field}</Table.Th>
            <Table.Th>{text.target_column}</Table.Th>
            <Table.Th w={122}>{text.data_type}</Table.Th>
            <Table.Th w={32}>{text.key}</Table.Th>
            <Table.Td w={26} />
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>{entries.map(row)}</Table.Tbody>
      </Table>
      <Text size="xs" c="dimmed">
        {text.typeHint}
      </Text>
      <datalist id={typeList}>
        {Object.values(SQL_TYPES).map((type) => (
          <option key={type} value={type} />
        ))}
      </datalist>
    </>
  );
}
