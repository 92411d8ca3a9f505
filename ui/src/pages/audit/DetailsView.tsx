import { Code, Stack, Text } from "@mantine/core";
import type { JsonChange } from "../../format/changes";
import { bytes } from "../../format/numbers";
import { Facts } from "../../components/Facts";
import { StackTable, type Column } from "../../components/StackTable";
import { audit as words } from "../../text/audit";
import type { Details } from "./changes";

function Value({ json, sign }: { json: string | undefined; sign: string }) {
  if (json === undefined)
    return (
      <Text span size="xs" c="dimmed">
        {words.absent}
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
  label: words.pointer,
  cell: (change) =>
    change.pointer === "" ? words.whole : <Code style={{ overflowWrap: "anywhere" }}>{change.pointer}</Code>,
};
const WAS: Column<JsonChange> = {
  key: "was",
  label: words.was,
  cell: (change) => <Value json={change.was} sign="−" />,
};
const IS: Column<JsonChange> = {
  key: "is",
  label: words.is,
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
            {isBoth ? words.diff : hasAfter ? words.made : words.gone}
          </Text>
          <StackTable
            label={words.diff}
            rows={changed}
            columns={columns}
            rowKey={(change) => change.pointer}
          />
        </>
      )}
      {isBoth && changed.length === 0 && <Text size="sm">{words.same}</Text>}
      {others.length > 0 && (
        <Facts
          facts={others.map(([name, value]) => [
            name,
            name === "left_out_bytes" ? words.leftOut(bytes(Number(value))) : value,
          ])}
        />
      )}
    </Stack>
  );
}
