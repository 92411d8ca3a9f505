import { Code, List, Table, Text } from "@mantine/core";
import type { Schemas } from "../../../api/client";
import { Diff } from "../../../forms/Diff";
import type { JsonChange } from "../../../format/changes";
import { ServerMessage } from "../../../components/ServerMessage";
import { pathAt } from "../../../format/path";
import { traceText as text } from "../../../text/trace";
import { indented } from "../../dead-letters/payload";
import { changed } from "./path";

type TraceStep = Schemas["TraceStep"];

/** Each step's result, in order. */
export function Steps({ trace }: { trace: Schemas["Trace"] }) {
  return (
    <>
      <List type="ordered" size="sm" spacing="xs" styles={{ itemWrapper: { display: "inline" } }}>
        {trace.steps.map((step, index) => (
          <List.Item key={index} data-step={step.node} data-outcome={step.outcome}>
            <Step step={step} />
          </List.Item>
        ))}
      </List>
      {trace.more && <Text size="sm">{text.more}</Text>}
    </>
  );
}

function Step({ step }: { step: TraceStep }) {
  const { node, type, outcome, outputs, error, input } = step;
  const differs = changed(step);
  const [output] = outputs;
  const branches = outputs.flatMap((each) => each.branch ?? []);
  const isOver = output !== undefined && outputs.every(({ edge }) => edge == null);
  const outcomeText = differs === undefined ? text.rewritten : text.changed(differs.length);
  return (
    <>
      <b>{node}</b> <Text span size="xs" c="dimmed">{`${type} `}</Text>
      {text.outcome[isOver ? "ended" : outcome]}
      {outcome === "passed" && `, ${outcomeText}`}
      {branches.length > 0 && ` (${[...new Set(branches)].join(", ")})`}
      {error && (
        <Text size="sm" fw={600}>
          <ServerMessage>{error.message}</ServerMessage>
        </Text>
      )}
      {differs && differs.length > 0 && <Changes changes={differs} />}
      {output && (differs === undefined || differs.length > 0) && (
        <details>
          <summary>{text.whole}</summary>
          <Diff
            before={indented(input.payload)}
            after={indented(output.message.payload)}
            label={`${node}: ${text.whole}`}
          />
        </details>
      )}
    </>
  );
}

function Changes({ changes }: { changes: readonly JsonChange[] }) {
  const value = (json: string | undefined, sign: string) =>
    json === undefined ? (
      <Text span size="xs" c="dimmed">
        {text.absent}
      </Text>
    ) : (
      <Code style={{ overflowWrap: "anywhere", whiteSpace: "pre-wrap" }}>
        <span aria-hidden>{sign} </span>
        {json}
      </Code>
    );
  return (
    <Table fz="xs" layout="fixed" withRowBorders={false} verticalSpacing={2}>
      <Table.Thead>
        <Table.Tr>
          <Table.Th>{text.where}</Table.Th>
          <Table.Th>{text.was}</Table.Th>
          <Table.Th>{text.is}</Table.Th>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {changes.map(({ pointer, was, is }) => (
          <Table.Tr key={pointer}>
            <Table.Td style={{ overflowWrap: "anywhere" }}>{pathAt(pointer) || text.payload}</Table.Td>
            <Table.Td>{value(was, "−")}</Table.Td>
            <Table.Td>{value(is, "+")}</Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  );
}
