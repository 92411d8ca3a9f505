import { Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { memo } from "react";
import { connectionQuery } from "../../api/connections";
import type { Workflow } from "../../api/workflows";
import { useNow, useZone } from "../../app/clock";
import { useLive } from "../../app/live";
import { useNameOf } from "../../app/names";
import { useCan } from "../../app/session";
import { namesOf } from "../../format/connection";
import { count, grouped, rate } from "../../format/numbers";
import { formatDuration, shortTime } from "../../format/time";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import { StackTable, type Column } from "../../components/StackTable";
import { usageOf } from "../../status/connectionUsage";
import { HealthBadge } from "../../status/HealthBadge";
import { sinkLagMs, type Status } from "../../status/states";
import { sinkControlsText } from "../../text/sinkControls";
import { workflowText } from "../../text/workflows";
import { SinkControls } from "./SinkControls";

const text = workflowText.sinks;
type SinkState = Status["sinks"][number];

/** Each sink's backlog, throughput and error. */
export function Sinks({ workflow }: { workflow: Workflow }) {
  const metrics = useLive((live) => live.metricsByWorkflow[workflow.id]);
  const now = useNow();
  const status = metrics?.status ?? workflow.status;
  const sinks = status?.sinks ?? [];
  const nameOf = useNameOf();
  const zone = useZone((state) => state.zone);
  const canControl = useCan()("pauseSink");
  const sinceMs = sinks[0]?.delivered_since_ms;
  const columns: readonly Column<SinkState>[] = [
    { key: "sink", label: text.sink, cell: ({ id, type }) => <Name id={id} type={type} /> },
    {
      key: "state",
      label: text.state,
      hideLabel: true,
      cell: (sink) => status && <State status={status} sink={sink} />,
    },
    { key: "waiting", label: text.backlog, alignEnd: true, cell: (sink) => count(sink.backlog) },
    {
      key: "oldest",
      label: text.oldest,
      alignEnd: true,
      cell: (sink) => {
        const lagMs = sinkLagMs(sink, now);
        return lagMs === undefined ? "–" : formatDuration(lagMs);
      },
    },
    { key: "rate", label: text.rate, alignEnd: true, cell: (sink) => rate(metrics?.outRates[sink.id]) },
    {
      key: "delivered",
      label: sinceMs == null ? text.delivered : text.deliveredSince(shortTime(sinceMs, now, zone)),
      alignEnd: true,
      cell: (sink) => grouped(sink.delivered),
    },
    {
      key: "hands",
      label: workflowText.column.actions,
      hideHeader: true,
      alignEnd: true,
      width: 44,
      cell: (sink) =>
        canControl &&
        workflow.active && (
          <SinkControls
            workflow={workflow.id}
            sink={sink}
            name={nameOf("sink", sink.id)}
            next={status?.next}
          />
        ),
    },
  ];
  return (
    <Stack component="section" gap="xs" mb="lg" aria-label={text.title}>
      <Title order={2}>{text.title}</Title>
      {sinks.length === 0 ? (
        <Text c="dimmed">{text.none}</Text>
      ) : (
        <StackTable label={text.title} rows={sinks} columns={columns} rowKey={(sink) => sink.id} />
      )}
    </Stack>
  );
}

/** A sink's name as a link, with its description. */
const Name = memo(function Name({ id, type }: Pick<SinkState, "id" | "type">) {
  const { data } = useQuery(connectionQuery("sinks", id));
  const { title, subtitle } = namesOf(data?.document ?? { id });
  return (
    <span>
      <LinkAnchor size="sm" underline="always" to="/sinks/$id" params={{ id }}>
        {title}
      </LinkAnchor>{" "}
      <Text span size="xs" c="dimmed" style={{ overflowWrap: "anywhere" }}>
        {subtitle === "" ? type : `${type}: ${subtitle}`}
      </Text>
    </span>
  );
});

/** A sink's state, and its error if it is not writing. */
function State({ status, sink }: { status: Status; sink: SinkState }) {
  const { health, reason } = usageOf(status, sink, useNow());
  const statusText = sink.paused
    ? sinkControlsText.paused
    : (reason ?? (sink.catch_up_ms == null ? undefined : text.catchingUp(formatDuration(sink.catch_up_ms))));
  return (
    <div>
      <HealthBadge health={health} />
      {statusText !== undefined && (
        <Text size="sm" style={{ overflowWrap: "anywhere" }}>
          <ServerMessage>{statusText}</ServerMessage>
        </Text>
      )}
      {sink.queue != null && (
        <Text size="sm">{text.queueDepth(count(sink.queue.waiting), count(sink.queue.in_flight))}</Text>
      )}
      {(sink.queue?.dropped ?? 0) > 0 && (
        <Text size="sm">{text.queueDropped(count(sink.queue?.dropped ?? 0))}</Text>
      )}
      {sink.bottleneck != null && (
        <Text size="sm" c="dimmed" style={{ overflowWrap: "anywhere" }}>
          <ServerMessage>{sink.bottleneck}</ServerMessage>
        </Text>
      )}
    </div>
  );
}
