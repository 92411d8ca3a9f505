import { Badge, Button, Group, Menu, Text } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { alertsQuery, silence, unsilence, type Alert } from "../../api/alerts";
import { useNow } from "../../app/clock";
import { useCan } from "../../app/session";
import { ErrorAlert } from "../../components/ErrorAlert";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago, At } from "../../components/Time";
import { alertsText as strings } from "../../text/alerts";

/** Node-level alert kinds. All others refer to a workflow. */
const OF_NODES: readonly Alert["kind"][] = ["disk", "quota", "node_gone", "certificate"];

export function AlertTable({ alerts }: { alerts: readonly Alert[] }) {
  const client = useQueryClient();
  const can = useCan();
  const change = useMutation({
    mutationFn: ({ id, time }: { id: string; time?: string }) =>
      time === undefined ? unsilence(id) : silence(id, time),
    onSuccess: () => client.invalidateQueries({ queryKey: alertsQuery.queryKey }),
  });
  const columns: Column<Alert>[] = [
    { key: "what", label: strings.columns.what, cell: (alert) => <What alert={alert} /> },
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
      plain: true,
      cell: (alert) => <State alert={alert} />,
    },
    {
      key: "actions",
      label: strings.columns.actions,
      quiet: true,
      end: true,
      width: 140,
      cell: (alert) =>
        can("silenceAlert") && (
          <Actions
            alert={alert}
            onChange={(time) => change.mutate({ id: alert.id, ...(time && { time }) })}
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

function What({ alert }: { alert: Alert }) {
  if (OF_NODES.includes(alert.kind))
    return (
      <LinkAnchor to="/cluster">
        <ServerMessage>{alert.text}</ServerMessage>
      </LinkAnchor>
    );
  return (
    <LinkAnchor to="/workflows/$id" params={{ id: alert.subject }}>
      <ServerMessage>{alert.text}</ServerMessage>
    </LinkAnchor>
  );
}

function State({ alert }: { alert: Alert }) {
  const now = useNow();
  const until = alert.silenced_until_ms;
  return (
    <Group gap="xs">
      {alert.solved_ms == null ? (
        <Badge color="red">{strings.lasts}</Badge>
      ) : (
        <>
          <Badge color="gray">{strings.over}</Badge>
          <Ago ms={alert.solved_ms} />
        </>
      )}
      {until != null && until > now && (
        <Text size="sm" c="dimmed">
          {strings.silent} <At ms={until} />
        </Text>
      )}
    </Group>
  );
}

function Actions({ alert, onChange }: { alert: Alert; onChange: (time?: string) => void }) {
  const now = useNow();
  if ((alert.silenced_until_ms ?? 0) > now)
    return (
      <Button size="xs" variant="default" aria-label={strings.speakOf(alert.id)} onClick={() => onChange()}>
        {strings.speak}
      </Button>
    );
  return (
    <Menu position="bottom-end">
      <Menu.Target>
        <Button size="xs" variant="default" aria-label={strings.silenceOf(alert.id)}>
          {strings.silence}
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        {strings.times.map(({ time, label }) => (
          <Menu.Item key={time} onClick={() => onChange(time)}>
            {label}
          </Menu.Item>
        ))}
      </Menu.Dropdown>
    </Menu>
  );
}
