import { Code, List, Table, Text } from "@mantine/core";
import type { Schemas } from "../../../api/client";
import { isStateful } from "../../../editor/graph";
import { Diff } from "../../../forms/Diff";
import type { JsonChange } from "../../../format/changes";
import { ServerMessage } from "../../../components/ServerMessage";
import { pathAt } from "../../../format/path";
import { traceText as text } from "../../../text/trace";
import { indented } from "../../dead-letters/payload";
import { stepChanges } from "./path";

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
  const stepDiff = stepChanges(step);
  const [output] = outputs;
  const branches = outputs.flatMap((output) => output.branch ?? []);
  const isDeadEnd = output !== undefined && outputs.every(({ edge }) => edge == null);
  const shownOutcome = isStateful(type) && !error ? "held" : isDeadEnd ? "ended" : outcome;
  const outcomeText = stepDiff === undefined ? text.rewritten : text.changed(stepDiff.length);
  return (
    <>
      <b>{node}</b> <Text span size="xs" c="dimmed">{`${type} `}</Text>
      {text.outcome[shownOutcome]}
      {outcome === "passed" && shownOutcome !== "held" && `, ${outcomeText}`}
      {branches.length > 0 && ` (${[...new Set(branches)].join(", ")})`}
      {error && (
        <Text size="sm" fw={600}>
          <ServerMessage>{error.message}</ServerMessage>
        </Text>
      )}
      {stepDiff && stepDiff.length > 0 && <Changes changes={stepDiff} />}
      {output && (stepDiff === undefined || stepDiff.length > 0) && (
        <details>
          <summary>{text.fullDiff}</summary>
          <Diff
            before={indented(input.payload)}
            after={indented(output.message.payload)}
            label={`${node}: ${text.fullDiff}`}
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
          <Table.Th>{text.field}</Table.Th>
          <Table.Th>{text.before}</Table.Th>
          <Table.Th>{text.after}</Table.Th>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {changes.map(({ pointer, before, after }) => (
          <Table.Tr key={pointer}>
            <Table.Td style={{ overflowWrap: "anywhere" }}>{pathAt(pointer) || text.payload}</Table.Td>
            <Table.Td>{value(before, "−")}</Table.Td>
            <Table.Td>{value(after, "+")}</Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  );
}
