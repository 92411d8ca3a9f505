import { Button, Stack } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { Side } from "../api/connections";
import { sampleTable } from "../api/discovery";
import type { Json, JsonObject } from "../format/exact";
import { ErrorAlert } from "../components/ErrorAlert";
import { databaseText } from "../text/databases";
import { discoveryConfigOf, namingRulesOf } from "./discoveryConfig";
import { entriesOf } from "./columns";
import type { ColumnPair } from "./ColumnLookup";
import { suggestMatches } from "./match";
import { ColumnMatches } from "./ColumnMatches";
import { columnsOf } from "./message";
import { datasetNameOf, parseTableName } from "./names";

/** Suggests an editable column mapping from the fields of the sample message. */
export function ColumnsFromMessage({
  side,
  document,
  table,
  fields,
  value,
  onChange,
}: {
  side: Side;
  document: JsonObject;
  table: string;
  fields: ReadonlyMap<string, string>;
  value: Json | undefined;
  onChange: (next: Json | undefined) => void;
}) {
  const lookup = useMutation({
    mutationFn: async (): Promise<ColumnPair> => {
      const { quote, defaultSchema } = namingRulesOf(side, document);
      const name = parseTableName(table, quote);
      const sample =
        name &&
        (await sampleTable(side, discoveryConfigOf(side, document), datasetNameOf(name, defaultSchema)));
      return { source: columnsOf(fields), target: sample?.columns ?? [] };
    },
    onSuccess: ({ source, target }) => {
      const matches = suggestMatches(source, target.length > 0 ? target : source);
      onChange(entriesOf(matches, target) as unknown as Json);
    },
  });
  return (
    <Stack gap="xs">
      <Button size="compact-sm" loading={lookup.isPending} onClick={() => lookup.mutate()}>
        {databaseText.columns.fromMessage}
      </Button>
      {lookup.error && <ErrorAlert error={lookup.error} />}
      {lookup.data && <ColumnMatches columns={lookup.data} value={value} onChange={onChange} />}
    </Stack>
  );
}
