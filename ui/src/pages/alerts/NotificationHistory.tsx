import { Badge, Group, Stack, Text, Title, Tooltip } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { noticesQuery, type Notice } from "../../api/alerts";
import { useNameOf } from "../../app/names";
import { Loaded } from "../../components/Loaded";
import { ServerMessage } from "../../components/ServerMessage";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { withNames } from "../../format/names";
import { alertsText } from "../../text/alerts";

const strings = alertsText.history;
const COLORS = { waits: "yellow", sent: "teal", given_up: "red" } as const;

/** Sent notifications and their delivery status. */
export function NotificationHistory() {
  const query = useQuery(noticesQuery);
  return (
    <Stack gap="xs" component="section" aria-label={strings.title}>
      <Title order={2}>{strings.title}</Title>
      <Loaded query={query}>
        {({ data }) =>
          data.length === 0 ? (
            <Text c="dimmed">{strings.none}</Text>
          ) : (
            <StackTable label={strings.title} rows={data} columns={COLUMNS} rowKey={(notice) => notice.id} />
          )
        }
      </Loaded>
    </Stack>
  );
}

const COLUMNS: Column<Notice>[] = [
  { key: "at", label: strings.columns.time, width: 120, cell: (notice) => <Ago ms={notice.at_ms} /> },
  { key: "text", label: strings.columns.text, cell: (notice) => <NotificationText notice={notice} /> },
  {
    key: "ways",
    label: strings.columns.channels,
    hideLabel: true,
    cell: (notice) => <ChannelBadges notice={notice} />,
  },
];

function NotificationText({ notice }: { notice: Notice }) {
  const nameOf = useNameOf();
  const [first, ...others] = notice.lines;
  const more = others.length + notice.left_out;
  if (!first) return null;
  return (
    <Text size="sm">
      {strings.prefixes[first.what]}
      <ServerMessage>{withNames(first.text, nameOf)}</ServerMessage>
      {more > 0 && strings.more(more)}
    </Text>
  );
}

function ChannelBadges({ notice }: { notice: Notice }) {
  return (
    <Group gap={6}>
      {notice.deliveries.map(({ channel, state, error }) => (
        <Tooltip key={channel} label={error ?? strings.states[state]}>
          <Badge color={COLORS[state]} variant="light" tabIndex={0}>
            {`${alertsText.channels[channel]}: ${strings.states[state]}`}
          </Badge>
        </Tooltip>
      ))}
    </Group>
  );
}
