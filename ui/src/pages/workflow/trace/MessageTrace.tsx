import { Stack, Text, Title } from "@mantine/core";
import { useEffect } from "react";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { Facts } from "../../../components/Facts";
import { Loaded } from "../../../components/Loaded";
import { Timestamp } from "../../../components/Time";
import { traceText as text } from "../../../text/trace";
import { Deliveries } from "./Deliveries";
import { pathOf, type Path } from "./path";
import { Payload } from "./Payload";
import { Steps } from "./Steps";
import { useMessageTrace, type TracedMessage } from "./useMessageTrace";

/** A message trace: each step's result and each sink's delivery status. */
export function MessageTrace({
  id,
  traced,
  onPath,
}: {
  id: string;
  traced: TracedMessage;
  onPath: (path: Path | undefined) => void;
}) {
  const { message, original } = traced;
  const { version, handledBy, versionError, isComplete, trace, deliveries } = useMessageTrace(id, traced);
  const seq = traced.position?.seqs[0];
  const steps = trace.data?.steps;
  useEffect(() => {
    onPath(steps && pathOf(steps));
    return () => onPath(undefined);
  }, [steps, onPath]);
  return (
    <Stack gap="sm" data-testid="journey">
      <Facts
        facts={[
          [text.received, <Timestamp key="came" ms={message.at_ms} />],
          [text.handledBy, handledBy === undefined ? text.delivery.unknown.label : `v${handledBy}`],
          [text.sequenceNumber, seq === undefined ? "–" : text.seq(seq)],
        ]}
      />
      <Title order={3}>{text.sinks}</Title>
      <Deliveries id={id} deliveries={deliveries} />
      {deliveries && version === undefined && <Text size="sm">{text.stopped}</Text>}
      {!isComplete && (
        <Text size="sm">{original ? text.truncated(original.truncated ?? 0) : text.originalNotStored}</Text>
      )}
      {version !== undefined && original && isComplete && (
        <>
          <Title order={3}>{text.traceTitle(version)}</Title>
          <Text size="xs" c="dimmed">
            {handledBy === undefined ? text.recomputedLive : text.recomputed}{" "}
            {original.payload.includes('"***"') && text.masked}
          </Text>
          {versionError ? (
            <ErrorAlert error={versionError} />
          ) : (
            <Loaded query={trace}>{(data) => <Steps trace={data} />}</Loaded>
          )}
        </>
      )}
      <Payload message={message} />
    </Stack>
  );
}
