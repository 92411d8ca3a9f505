import { Group, Stack, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { useNow } from "../../../app/clock";
import { useLive } from "../../../app/live";
import { sinkIdOf, type GraphNode } from "../../../editor/graph";
import { bytes, grouped, rate } from "../../../format/numbers";
import { formatDuration } from "../../../format/time";
import { Facts } from "../../../components/Facts";
import { LinkAnchor } from "../../../components/LinkAnchor";
import { ServerMessage } from "../../../components/ServerMessage";
import { Ago, Timestamp } from "../../../components/Time";
import { withErrorKind } from "../../../status/causes";
import { HealthBadge } from "../../../status/HealthBadge";
import { sinkLagMs, type Status } from "../../../status/states";
import { liveText } from "../../../text/live";
import { useNodeValue } from "./useValues";

const text = liveText.node;

type Fact = readonly [string, ReactNode];
type OperatorStatus = NonNullable<Status["sinks"][number]["operator"]>;

/** The state size of a stateful step and, if it works in event time, its progress. */
function operatorFacts(type: string, { watermark_ms, late_events, state_bytes }: OperatorStatus): Fact[] {
  const size: Fact = [text.stateSize, bytes(state_bytes)];
  if (type !== "aggregate" && type !== "join") return [size];

  const watermark = watermark_ms == null ? text.noWatermark : <Timestamp ms={watermark_ms} />;
  return [[text.watermark, watermark], [text.lateEvents, grouped(late_events)], size];
}

/** A step's description, errors and status. */
export function NodePanel({ id, node }: { id: string; node: GraphNode }) {
  const value = useNodeValue(node.id);
  const metrics = useLive((live) => live.metricsByWorkflow[id]);
  const now = useNow();
  const status = metrics?.status;
  const counters = status?.nodes?.find((candidate) => candidate.id === node.id);
  const sinkId = sinkIdOf(node);
  const sink = status?.sinks.find((sink) => sink.id === sinkId);
  const componentStatus = node.type === "source" ? status?.source : sink;
  const sinceMs = status?.sinks[0]?.delivered_since_ms;
  const last = counters?.last_error;
  const facts: Fact[] = [
    [text.received, grouped(counters?.processed)],
    [text.failed, grouped(counters?.errors)],
  ];
  if (last) {
    facts.push([
      text.lastError,
      <>
        <ServerMessage>{last.message}</ServerMessage> (<Ago ms={last.at_ms} />)
      </>,
    ]);
  }
  if (componentStatus?.blocked != null) {
    const reason = withErrorKind(componentStatus.blocked, componentStatus.error_kind);
    facts.push([text.reason, <ServerMessage key="reason">{reason}</ServerMessage>]);
    facts.push([text.since, <Ago key="since" ms={componentStatus.blocked_since_ms} />]);
    facts.push([text.consecutiveFailures, grouped(componentStatus.failures)]);
  }
  if (sink) {
    facts.push([text.backlog, grouped(sink.backlog)]);
    const lagMs = sinkLagMs(sink, now);
    facts.push([text.oldest, lagMs === undefined ? "–" : formatDuration(lagMs)]);
    facts.push([text.rate, rate(metrics?.outRates[sink.id])]);
    facts.push([text.next, grouped(sink.next)]);
  }
  if (sink?.operator) facts.push(...operatorFacts(node.type, sink.operator));
  return (
    <Stack gap="sm" data-testid="node-panel">
      <Group gap="xs">
        {value && <HealthBadge health={value.health} />}
        <Text size="sm" c="dimmed">
          {node.type}
        </Text>
      </Group>
      <Facts facts={facts} />
      <Text size="xs" c="dimmed">
        {text.countersHint}
        {sinceMs != null && (
          <>
            : <Timestamp ms={sinceMs} />
          </>
        )}
      </Text>
      <Group gap="sm">
        {node.ref_id !== undefined && (node.type === "source" || node.type === "sink") && (
          <LinkAnchor size="sm" to={`/${node.type}s/$id`} params={{ id: node.ref_id }}>
            {text.settings}
          </LinkAnchor>
        )}
        <LinkAnchor size="sm" to="/dead-letters" search={{ workflow: id, origin: sink?.id ?? node.id }}>
          {text.deadLetters}
        </LinkAnchor>
        <LinkAnchor size="sm" to="/logs" search={{ workflow: id }}>
          {text.logs}
        </LinkAnchor>
      </Group>
    </Stack>
  );
}
