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
      strings.whole
    ) : (
      <Code style={{ overflowWrap: "anywhere" }}>{change.pointer}</Code>
    ),
};
const WAS: Column<JsonChange> = {
  key: "was",
  label: strings.was,
  cell: (change) => <Value json={change.was} sign="−" />,
};
const IS: Column<JsonChange> = {
  key: "is",
  label: strings.is,
  cell: (change) => <Value json={change.is} sign="+" />,
};

/** An entry's changed fields, followed by its other details. */
export function DetailsView({ details }: { details: Details }) {
  const { changed, hasBefore, hasAfter, others } = details;
  const isBoth = hasBefore && hasAfter;
  const columns = [POINTER, ...(hasBefore ? [WAS] : []), ...(hasAfter ? [IS] : [])];
  return (
    <Stack gap="xs" pb="xs">
      {changed.length > 0 && (
        <>
          <Text size="xs" c="dimmed">
            {isBoth ? strings.diff : hasAfter ? strings.made : strings.gone}
          </Text>
          <StackTable
            label={strings.diff}
            rows={changed}
            columns={columns}
            rowKey={(change) => change.pointer}
          />
        </>
      )}
      {isBoth && changed.length === 0 && <Text size="sm">{strings.same}</Text>}
      {others.length > 0 && (
        <Facts
          facts={others.map(([name, value]) => [
            name,
            name === "left_out_bytes" ? strings.leftOut(bytes(Number(value))) : value,
          ])}
        />
      )}
    </Stack>
  );
}
