import { Badge, Button, Group, Menu, Text } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { alertsQuery, silence, unsilence, type Alert } from "../../api/alerts";
import { useNow } from "../../app/clock";
import { useNameOf } from "../../app/names";
import { useCan } from "../../app/session";
import { ErrorAlert } from "../../components/ErrorAlert";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago, Timestamp } from "../../components/Time";
import { capitalized } from "../../format/clauses";
import { withNames } from "../../format/names";
import { alertsText as strings } from "../../text/alerts";

/** Alert kinds that refer to a node or the cluster. All others refer to a workflow. */
const NODE_ALERT_KINDS: readonly Alert["kind"][] = [
  "disk",
  "quota",
  "node_gone",
  "certificate",
  "buffer_unavailable",
  "buffer_under_replicated",
  "clock_skew",
  "replica_conflict",
  "slow_disk",
  "audit_log",
  "store_clock",
];

export function AlertTable({ alerts }: { alerts: readonly Alert[] }) {
  const client = useQueryClient();
  const can = useCan();
  const change = useMutation({
    mutationFn: ({ id, duration }: { id: string; duration?: string }) =>
      duration === undefined ? unsilence(id) : silence(id, duration),
    onSuccess: () => client.invalidateQueries({ queryKey: alertsQuery.queryKey }),
  });
  const columns: Column<Alert>[] = [
    { key: "what", label: strings.columns.alert, cell: (alert) => <AlertLink alert={alert} /> },
    {
      key: "since",
      label: strings.columns.since,
      width: 120,
      cell: (alert) => <Ago ms={alert.since_ms} />,
    },
    {
      key: "state",
      label: strings.columns.state,
      width: 260,
      hideLabel: true,
      cell: (alert) => <State alert={alert} />,
    },
    {
      key: "actions",
      label: strings.columns.actions,
      hideHeader: true,
      alignEnd: true,
      width: 140,
      cell: (alert) =>
        can("silenceAlert") && (
          <Actions
            alert={alert}
            onChange={(duration) => change.mutate({ id: alert.id, ...(duration && { duration }) })}
          />
        ),
    },
  ];
  return (
    <>
      <StackTable label={strings.title} rows={alerts} columns={columns} rowKey={(alert) => alert.id} />
      {change.error && <ErrorAlert error={change.error} />}
    </>
  );
}

function AlertLink({ alert }: { alert: Alert }) {
  const message = capitalized(withNames(alert.text, useNameOf()));
  const color = alert.solved_ms == null ? "var(--mantine-color-red-text)" : "dimmed";
  if (NODE_ALERT_KINDS.includes(alert.kind))
    return (
      <LinkAnchor to="/cluster" size="sm" c={color}>
        <ServerMessage>{message}</ServerMessage>
      </LinkAnchor>
    );
  return (
    <LinkAnchor to="/workflows/$id" params={{ id: alert.subject }} size="sm" c={color}>
      <ServerMessage>{message}</ServerMessage>
    </LinkAnchor>
  );
}

function State({ alert }: { alert: Alert }) {
  const now = useNow();
  const until = alert.silenced_until_ms;
  return (
    <Group gap="xs">
      {alert.solved_ms == null ? (
        <Badge color="red">{strings.firing}</Badge>
      ) : (
        <>
          <Badge color="gray">{strings.resolved}</Badge>
          <Ago ms={alert.solved_ms} />
        </>
      )}
      {until != null && until > now && (
        <Text size="sm" c="dimmed">
          {strings.silencedUntil} <Timestamp ms={until} />
        </Text>
      )}
    </Group>
  );
}

function Actions({ alert, onChange }: { alert: Alert; onChange: (duration?: string) => void }) {
  const now = useNow();
  if ((alert.silenced_until_ms ?? 0) > now)
    return (
      <Button
        size="xs"
        variant="default"
        aria-label={strings.unsilenceLabel(alert.id)}
        onClick={() => onChange()}
      >
        {strings.unsilence}
      </Button>
    );
  return (
    <Menu position="bottom-end">
      <Menu.Target>
        <Button size="xs" variant="default" aria-label={strings.silenceLabel(alert.id)}>
          {strings.silence}
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        {strings.silenceDurations.map(({ duration, label }) => (
          <Menu.Item key={duration} onClick={() => onChange(duration)}>
            {label}
          </Menu.Item>
        ))}
      </Menu.Dropdown>
    </Menu>
  );
}
