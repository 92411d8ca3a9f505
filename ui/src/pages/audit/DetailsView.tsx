import { Code, Stack, Text } from "@mantine/core";
import type { JsonChange } from "../../format/changes";
import { bytes } from "../../format/numbers";
import { Facts } from "../../components/Facts";
import { StackTable, type Column } from "../../components/StackTable";
import { audit as strings } from "../../text/audit";
import type { Details } from "./changes";

function Value({ json, sign }: { json: string | undefined; sign: string }) {
  if (json === undefined)
    return (
      <Text span size="xs" c="dimmed">
        {strings.absent}
      </Text>
    );
  return (
    <Code style={{ overflowWrap: "anywhere", whiteSpace: "pre-wrap" }}>
      <span aria-hidden>{sign} </span>
      {json}
    </Code>
  );
}

const POINTER: Column<JsonChange> = {
  key: "pointer",
  label: strings.pointer,
  cell: (change) =>
    change.pointer === "" ? (
      strings.wholeDocument
    ) : (
      <Code style={{ overflowWrap: "anywhere" }}>{change.pointer}</Code>
    ),
};
const BEFORE: Column<JsonChange> = {
  key: "was",
  label: strings.before,
  cell: (change) => <Value json={change.before} sign="−" />,
};
const AFTER: Column<JsonChange> = {
  key: "is",
  label: strings.after,
  cell: (change) => <Value json={change.after} sign="+" />,
};

/** An entry's changed fields, followed by its other details. */
export function DetailsView({ details }: { details: Details }) {
  const { changed, hasBefore, hasAfter, others } = details;
  const isBoth = hasBefore && hasAfter;
  const columns = [POINTER, ...(hasBefore ? [BEFORE] : []), ...(hasAfter ? [AFTER] : [])];
  return (
    <Stack gap="xs" pb="xs">
      {changed.length > 0 && (
        <>
          <Text size="xs" c="dimmed">
            {isBoth ? strings.diff : hasAfter ? strings.initialValues : strings.previousValues}
          </Text>
          <StackTable
            label={strings.diff}
            rows={changed}
            columns={columns}
            rowKey={(change) => change.pointer}
          />
        </>
      )}
      {isBoth && changed.length === 0 && <Text size="sm">{strings.noChanges}</Text>}
      {others.length > 0 && (
        <Facts
          facts={others.map(([name, value]) => [
            name,
            name === "left_out_bytes" ? strings.omitted(bytes(Number(value))) : value,
          ])}
        />
      )}
    </Stack>
  );
}
