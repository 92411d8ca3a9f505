import { List, Stack, Text } from "@mantine/core";
import type { DeadLetter } from "../../../api/deadLetters";
import { useNameOf } from "../../../app/names";
import { LinkAnchor } from "../../../components/LinkAnchor";
import { ServerMessage } from "../../../components/ServerMessage";
import { traceText as text } from "../../../text/trace";
import { overallOutcome, type Delivery } from "./deliveries";

/** A message's overall outcome, then its status at each sink. */
export function Deliveries({ id, known }: { id: string; known: readonly Delivery[] }) {
  const nameOf = useNameOf();
  const end = overallOutcome(known);
  if (!end) return <Text size="sm">{text.noSinks}</Text>;
  return (
    <Stack gap={4}>
      <Text size="sm" fw={600} role="status" data-testid="end" data-end={end.kind}>
        {text.end(end)}
      </Text>
      <List size="sm" listStyleType="none" aria-label={text.sinks}>
        {known.map((delivery) => {
          const { shape, say } = text.delivery[delivery.kind];
          return (
            <List.Item key={delivery.sink} data-sink={delivery.sink} data-delivery={delivery.kind}>
              <span aria-hidden>{shape}</span> <b>{nameOf("sink", delivery.sink)}</b>: {say}
              {delivery.kind === "filtered" && delivery.by && ` ${text.parting(delivery.by)}`}
              {delivery.kind === "waits" && `, ${text.before(delivery.before)}`}
              {delivery.kind === "dead" && <Dead id={id} letter={delivery.letter} />}
            </List.Item>
          );
        })}
      </List>
    </Stack>
  );
}

function Dead({ id, letter }: { id: string; letter: DeadLetter }) {
  const { node, seq, state, attempts, reason } = letter;
  return (
    <>
      , <ServerMessage>{text.letter(state, attempts, reason)}</ServerMessage>{" "}
      <LinkAnchor
        inherit
        underline="always"
        to="/dead-letters"
        search={{ workflow: id, open: `${node}/${seq}` }}
      >
        {text.openLetter}
      </LinkAnchor>
    </>
  );
}
