import { Button, Stack } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { Side } from "../api/connections";
import { sampleOf } from "../api/discovery";
import type { Json, JsonObject } from "../format/exact";
import { Failure } from "../parts/Failure";
import { databaseText } from "../text/databases";
import { askedOf, placeOf } from "./asked";
import { entriesOf } from "./columns";
import type { Sides } from "./Lookup";
import { propose } from "./match";
import { Matches } from "./Matches";
import { columnsOf } from "./message";
import { calledOf, readName } from "./names";

/** Suggests an editable column mapping from the fields of the sample message. */
export function FromMessage({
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
  const look = useMutation({
    mutationFn: async (): Promise<Sides> => {
      const { quote, home } = placeOf(side, document);
      const name = readName(table, quote);
      const found = name && (await sampleOf(side, askedOf(side, document), calledOf(name, home)));
      return { source: columnsOf(fields), target: found?.columns ?? [] };
    },
    onSuccess: ({ source, target }) => {
      const matches = propose(source, target.length > 0 ? target : source);
      onChange(entriesOf(matches, target) as unknown as Json);
    },
  });
  return (
    <Stack gap="xs">
      <Button size="compact-sm" loading={look.isPending} onClick={() => look.mutate()}>
        {databaseText.columns.fromMessage}
      </Button>
      {look.error && <Failure error={look.error} />}
      {look.data && <Matches sides={look.data} value={value} onChange={onChange} />}
    </Stack>
  );
}
