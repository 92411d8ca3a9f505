import { Button, Group, NativeSelect, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState, type ReactNode } from "react";
import { connectionsQuery, documentOf, type Side } from "../api/connections";
import { sampleOf, type Column } from "../api/discovery";
import { namesOf } from "../format/connection";
import { member, scalar, type Json, type JsonObject } from "../format/exact";
import { ErrorAlert } from "../components/ErrorAlert";
import { ServerMessage } from "../components/ServerMessage";
import { databaseText } from "../text/databases";
import { discoveryConfigOf, originOf, namingRulesOf } from "./discoveryConfig";
import { datasetNameOf, resolveTableName, readName } from "./names";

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
  readonly go: string;
  readonly onFound?: (sides: ColumnPair) => void;
  /** Renders the result. */
  readonly children: (sides: ColumnPair) => ReactNode;
}

/** The tables that a source lists explicitly. */
function tablesOf(source: Json | undefined): string[] {
  const tables = member(member(source, "config"), "tables");
  return Array.isArray(tables) ? tables.map(scalar).filter((name) => !name.endsWith(".*")) : [];
}

/** Lets the user select a source table, then loads its columns and those of the target table. */
export function ColumnLookup({ side, document, table, go, onFound, children }: Props) {
  const { data } = useQuery(connectionsQuery("sources", { page: 1, limit: 200 }));
  const sources = (data?.data ?? []).map(documentOf).filter((source) => tablesOf(source).length > 0);
  const [id, setId] = useState<string>();
  const [name, setName] = useState<string>();
  const source = sources.find((each) => scalar(member(each, "id")) === id) ?? sources[0];
  const tables = tablesOf(source);
  const tableName = tables.find((each) => each === name) ?? tables[0] ?? "";
  const look = useMutation({
    mutationFn: async (): Promise<ColumnPair> => {
      const from = namingRulesOf("sources", source ?? {});
      const to = namingRulesOf(side, document);
      const read = readName(tableName, from.quote);
      const written = readName(table, to.quote);
      if (!source || !read || !written) return { source: [], target: [] };
      const [ours, theirs] = await Promise.all([
        sampleOf("sources", discoveryConfigOf("sources", source), datasetNameOf(read, from.home)),
        sampleOf(
          side,
          discoveryConfigOf(side, document),
          datasetNameOf(resolveTableName(written, originOf(source, read)), to.home),
        ),
      ]);
      return { source: ours.columns, target: theirs.columns };
    },
    ...(onFound ? { onSuccess: onFound } : {}),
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
          data={sources.map((each) => ({ value: scalar(member(each, "id")), label: namesOf(each).title }))}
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
        <Button size="xs" variant="light" loading={look.isPending} onClick={() => look.mutate()}>
          {go}
        </Button>
      </Group>
      {look.error && <ErrorAlert error={look.error} />}
      {look.data?.source.length === 0 && (
        <Text size="xs" role="status">
          <ServerMessage>{text.noColumns(tableName)}</ServerMessage>
        </Text>
      )}
      {look.data && look.data.source.length > 0 && children(look.data)}
    </>
  );
}
