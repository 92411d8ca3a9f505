import { Button, Group, Input, Stack, Text } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useContext, useLayoutEffect, useMemo, useRef } from "react";
import type { Side } from "../api/connections";
import { sampleTable } from "../api/discovery";
import { ErrorAlert } from "../components/ErrorAlert";
import { onDemand } from "../components/onDemand";
import { ServerMessage } from "../components/ServerMessage";
import { isObject, member, scalar, type Json, type JsonObject } from "../format/exact";
import { useInput, type FieldProps } from "../forms/Field";
import { Fold } from "../forms/Fold";
import { databaseText } from "../text/databases";
import type { ColumnPair } from "./ColumnLookup";
import { entriesOf } from "./columns";
import { discoveryConfigOf, hasAddress, namingRulesOf } from "./discoveryConfig";
import { inferColumns } from "./infer";
import { suggestMatches } from "./match";
import { columnsOf, IncomingMessageContext } from "./message";
import { datasetNameOf, parseTableName } from "./names";

const ColumnEntries = onDemand(async () => (await import("./ColumnEntries")).ColumnEntries);
const ColumnLookup = onDemand(async () => (await import("./ColumnLookup")).ColumnLookup);
const ColumnMatches = onDemand(async () => (await import("./ColumnMatches")).ColumnMatches);

const text = databaseText.columns;

/** Maps message fields to a sink's columns: from the sample message, from a source table, or by hand. */
export function ColumnsField({
  side,
  document,
  ...props
}: FieldProps & { side: Side; document: JsonObject }) {
  const { readOnly, props: input } = useInput(props);
  const payload = useContext(IncomingMessageContext);
  const fields = useMemo(() => columnsOf(payload ?? ""), [payload]);
  const entries = Array.isArray(props.value) ? props.value.filter(isObject) : [];
  const table = scalar(member(member(document, "config"), "table"));
  const { quote, defaultSchema } = namingRulesOf(side, document);
  const name = table === "" || table.includes("{") ? undefined : parseTableName(table, quote);

  const applyMatches = ({ source, target }: ColumnPair) => {
    // A table that does not exist yet gets the source's column names.
    const matches = suggestMatches(source, target.length > 0 ? target : source);
    if (source.length > 0) props.onChange(entriesOf(matches, target) as unknown as Json);
  };
  const lookup = useMutation({
    mutationFn: async () => {
      const sample =
        name &&
        (await sampleTable(side, discoveryConfigOf(side, document), datasetNameOf(name, defaultSchema)));
      return { table, source: fields, target: sample?.columns ?? [] };
    },
    onSuccess: (columns) => {
      if (columns.target.length > 0) applyMatches(columns);
      else props.onChange(inferColumns(fields, name?.table ?? "") as unknown as Json);
    },
  });
  const group = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (lookup.data) group.current?.scrollIntoView({ block: "nearest" });
  }, [lookup.data]);

  const found = lookup.data?.table === table ? lookup.data : undefined;
  const exists = found !== undefined && found.target.length > 0;
  const canInfer = name !== undefined && hasAddress(document);
  const hasKey = entries.some((entry) => entry["is_primary_key"] === true);

  return (
    <Stack ref={group} gap={6} id={props.pointer} tabIndex={-1} role="group" aria-label={props.label}>
      <Input.Label labelElement="div">{props.label}</Input.Label>
      {!readOnly && (
        <Group gap="xs">
          {fields.length > 0 && (
            <Button
              size="compact-sm"
              variant="light"
              disabled={!canInfer}
              loading={lookup.isPending}
              onClick={() => lookup.mutate()}
            >
              {text.fromMessage}
            </Button>
          )}
          <Button
            size="compact-sm"
            variant="default"
            onClick={() => {
              lookup.reset();
              props.onChange([...entries, {}]);
            }}
          >
            {text.add}
          </Button>
        </Group>
      )}
      {entries.length === 0 && !readOnly && (
        <Text size="xs" c="dimmed">
          <ServerMessage>{canInfer ? text.hint : text.needsTable}</ServerMessage>
        </Text>
      )}
      {lookup.error && <ErrorAlert error={lookup.error} />}
      {found && !exists && <Text size="xs">{text.inferred}</Text>}
      {input.error && (
        <Input.Error role="alert">{hasKey || entries.length === 0 ? input.error : text.needsKey}</Input.Error>
      )}
      {exists ? (
        <ColumnMatches columns={found} value={props.value} onChange={props.onChange} />
      ) : (
        entries.length > 0 && (
          <ColumnEntries pointer={props.pointer} entries={entries} onChange={props.onChange} />
        )
      )}
      {!readOnly && name && (
        <Fold label={text.title}>
          <ColumnLookup
            side={side}
            document={document}
            table={table}
            submitLabel={text.suggest}
            onLoad={applyMatches}
          >
            {(columns) => <ColumnMatches columns={columns} value={props.value} onChange={props.onChange} />}
          </ColumnLookup>
        </Fold>
      )}
    </Stack>
  );
}
