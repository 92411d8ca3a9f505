import { Button, Group, NativeSelect, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { connectionsQuery, documentOf, type Side } from "../api/connections";
import { sampleTable, type Column } from "../api/discovery";
import { namesOf } from "../format/connection";
import { member, scalar, type Json, type JsonObject } from "../format/exact";
import { ErrorAlert } from "../components/ErrorAlert";
import { ServerMessage } from "../components/ServerMessage";
import { databaseText } from "../text/databases";
import { discoveryConfigOf, originOf, namingRulesOf } from "./discoveryConfig";
import { datasetNameOf, resolveTableName, parseTableName } from "./names";

const text = databaseText.columns;

/** The columns of a source table and of a sink's target table. */
export interface ColumnPair {
  readonly source: readonly Column[];
  /** Empty if the table does not exist yet. */
  readonly target: readonly Column[];
}

interface Props {
  readonly side: Side;
  readonly document: JsonObject;
  /** The target table as configured. May contain placeholders. */
  readonly table: string;
  /** The label of the button that queries both servers. */
  readonly submitLabel: string;
  readonly onLoad?: (columns: ColumnPair) => void;
  /** Renders the result. */
  readonly children: (columns: ColumnPair) => ReactNode;
}

/** The tables that a source lists explicitly. */
function tablesOf(source: Json | undefined): string[] {
  const tables = member(member(source, "config"), "tables");
  return Array.isArray(tables) ? tables.map(scalar).filter((name) => !name.endsWith(".*")) : [];
}

/** Lets the user select a source table, then loads its columns and those of the target table. */
export function ColumnLookup({ side, document, table, submitLabel, onLoad, children }: Props) {
  const { data } = useQuery(connectionsQuery("sources", { page: 1, limit: 200 }));
  const sources = (data?.data ?? []).map(documentOf).filter((source) => tablesOf(source).length > 0);
  const [id, setId] = useState<string>();
  const [name, setName] = useState<string>();
  const source = sources.find((source) => scalar(member(source, "id")) === id) ?? sources[0];
  const tables = tablesOf(source);
  const tableName = tables.find((table) => table === name) ?? tables[0] ?? "";
  const lookup = useMutation({
    mutationFn: async (): Promise<ColumnPair> => {
      const from = namingRulesOf("sources", source ?? {});
      const to = namingRulesOf(side, document);
      const sourceName = parseTableName(tableName, from.quote);
      const targetName = parseTableName(table, to.quote);
      if (!source || !sourceName || !targetName) return { source: [], target: [] };
      const [sourceSample, targetSample] = await Promise.all([
        sampleTable(
          "sources",
          discoveryConfigOf("sources", source),
          datasetNameOf(sourceName, from.defaultSchema),
        ),
        sampleTable(
          side,
          discoveryConfigOf(side, document),
          datasetNameOf(resolveTableName(targetName, originOf(source, sourceName)), to.defaultSchema),
        ),
      ]);
      return { source: sourceSample.columns, target: targetSample.columns };
    },
    ...(onLoad ? { onSuccess: onLoad } : {}),
  });
  if (!source) return <Text size="xs">{text.noSource}</Text>;
  return (
    <>
      <Group gap="xs" align="flex-end">
        <NativeSelect
          size="xs"
          label={text.source}
          value={scalar(member(source, "id"))}
          onChange={(event) => setId(event.currentTarget.value)}
          data={sources.map((source) => ({
            value: scalar(member(source, "id")),
            label: namesOf(source).title,
          }))}
          style={{ flex: "1 1 130px" }}
        />
        <NativeSelect
          size="xs"
          label={text.table}
          value={tableName}
          onChange={(event) => setName(event.currentTarget.value)}
          data={tables}
          style={{ flex: "1 1 130px" }}
        />
        <Button size="xs" variant="light" loading={lookup.isPending} onClick={() => lookup.mutate()}>
          {submitLabel}
        </Button>
      </Group>
      {lookup.error && <ErrorAlert error={lookup.error} />}
      {lookup.data?.source.length === 0 && (
        <Text size="xs" role="status">
          <ServerMessage>{text.noColumns(tableName)}</ServerMessage>
        </Text>
      )}
      {lookup.data && lookup.data.source.length > 0 && children(lookup.data)}
    </>
  );
}
