import { List, Stack, Text } from "@mantine/core";
import type { DeadLetter } from "../../../api/deadLetters";
import { useNameOf } from "../../../app/names";
import { LinkAnchor } from "../../../components/LinkAnchor";
import { ServerMessage } from "../../../components/ServerMessage";
import { traceText as text } from "../../../text/trace";
import { overallOutcome, type Delivery } from "./deliveries";

/** A message's overall outcome, then its status at each sink. */
export function Deliveries({ id, deliveries }: { id: string; deliveries: readonly Delivery[] }) {
  const nameOf = useNameOf();
  const outcome = overallOutcome(deliveries);
  if (!outcome) return <Text size="sm">{text.noSinks}</Text>;
  return (
    <Stack gap={4}>
      <Text size="sm" fw={600} role="status" data-testid="end" data-end={outcome.kind}>
        {text.overall(outcome)}
      </Text>
      <List size="sm" listStyleType="none" aria-label={text.sinks}>
        {deliveries.map((delivery) => {
          const { shape, label } = text.delivery[delivery.kind];
          return (
            <List.Item key={delivery.sink} data-sink={delivery.sink} data-delivery={delivery.kind}>
              <span aria-hidden>{shape}</span> <b>{nameOf("sink", delivery.sink)}</b>: {label}
              {delivery.kind === "filtered" && delivery.by && ` ${text.divergence(delivery.by)}`}
              {delivery.kind === "pending" && `, ${text.queuePosition(delivery.before)}`}
              {delivery.kind === "dead" && <DeadLetterLink id={id} deadLetter={delivery.deadLetter} />}
            </List.Item>
          );
        })}
      </List>
    </Stack>
  );
}

function DeadLetterLink({ id, deadLetter }: { id: string; deadLetter: DeadLetter }) {
  const { node, seq, state, attempts, reason } = deadLetter;
  return (
    <>
      {" "}
      <ServerMessage>{text.deadLetter(state, attempts, reason)}</ServerMessage>{" "}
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
