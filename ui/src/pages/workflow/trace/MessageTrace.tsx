import { Stack, Text, Title } from "@mantine/core";
import { useEffect } from "react";
import { Facts } from "../../../components/Facts";
import { Loaded } from "../../../components/Loaded";
import { At } from "../../../components/Time";
import { traceText as text } from "../../../text/trace";
import { Deliveries } from "./Deliveries";
import { pathOf, type Path } from "./path";
import { Payload } from "./Payload";
import { Steps } from "./Steps";
import { useMessageTrace, type TracedMessage } from "./useMessageTrace";

/** A message trace: each step's result and each sink's delivery status. */
export function MessageTrace({
  id,
  followed,
  onPath,
}: {
  id: string;
  followed: TracedMessage;
  onPath: (path: Path | undefined) => void;
}) {
  const { message, entered } = followed;
  const { version, isWhole, trace, seq, known } = useMessageTrace(id, followed);
  const steps = trace.data?.steps;
  useEffect(() => {
    onPath(steps && pathOf(steps));
    return () => onPath(undefined);
  }, [steps, onPath]);
  return (
    <Stack gap="sm" data-testid="journey">
      <Facts
        facts={[
          [text.came, <At key="came" ms={message.at_ms} />],
          [text.number, seq === undefined ? "–" : text.seq(seq)],
        ]}
      />
      <Title order={3}>{text.sinks}</Title>
      <Deliveries id={id} known={known} />
      {version === undefined && <Text size="sm">{text.stopped}</Text>}
      {!isWhole && <Text size="sm">{entered ? text.cut(entered.truncated ?? 0) : text.late}</Text>}
      {version !== undefined && entered && isWhole && (
        <>
          <Title order={3}>{text.way(version)}</Title>
          <Text size="xs" c="dimmed">
            {text.computed} {entered.payload.includes('"***"') && text.masked}
          </Text>
          <Loaded query={trace}>{(found) => <Steps trace={found} />}</Loaded>
        </>
      )}
      <Payload message={message} />
    </Stack>
  );
}
