import { List, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { deadLetterQuery } from "../../../api/deadLetters";
import { useNameOf } from "../../../app/names";
import { LinkAnchor } from "../../../components/LinkAnchor";
import { ServerMessage } from "../../../components/ServerMessage";
import { traceText as text } from "../../../text/trace";
import { overallOutcome, type Delivery } from "./deliveries";

/** A message's overall outcome, then its outcome at each sink. `deliveries` is `undefined` while loading. */
export function Deliveries({ id, deliveries }: { id: string; deliveries: readonly Delivery[] | undefined }) {
  const nameOf = useNameOf();
  if (!deliveries)
    return (
      <Text size="sm" aria-busy>
        {text.loading}
      </Text>
    );

  const outcome = overallOutcome(deliveries);
  return (
    <Stack gap={4}>
      <Text size="sm" fw={600} role="status" data-testid="end" data-end={outcome.kind}>
        {text.overall(outcome)}
      </Text>
      <List size="sm" listStyleType="none" p={0} aria-label={text.sinks}>
        {deliveries.map((delivery) => (
          <List.Item key={delivery.sink} data-sink={delivery.sink} data-delivery={delivery.kind}>
            {nameOf("sink", delivery.sink)}: <OutcomeLabel delivery={delivery} />{" "}
            {delivery.deadLetter ? (
              <DeadLetterLink id={id} {...delivery.deadLetter} />
            ) : (
              text.explanation(delivery)
            )}
          </List.Item>
        ))}
      </List>
    </Stack>
  );
}

/** An outcome as a symbol and a word, in the color of its state. */
export function OutcomeLabel({ delivery: { kind, step } }: { delivery: Pick<Delivery, "kind" | "step"> }) {
  const { shape, label, color } = step === undefined ? text.delivery[kind] : text.atStep(step);
  return (
    <Text span inherit fw={600} c={color ? `var(--mantine-color-${color}-text)` : "dimmed"}>
      <span aria-hidden>{shape}&nbsp;</span>
      {label}
    </Text>
  );
}

function DeadLetterLink({ id, node, seq }: { id: string; node: string; seq: number }) {
  const { data } = useQuery(deadLetterQuery(id, node, seq));
  return (
    <>
      {data && <ServerMessage>{text.deadLetter(data.attempts, data.reason)}</ServerMessage>}{" "}
      <LinkAnchor
        inherit
        underline="always"
        to="/dead-letters"
        search={{ workflow: id, open: `${node}/${seq}` }}
      >
        {text.viewDeadLetter}
      </LinkAnchor>
    </>
  );
}
