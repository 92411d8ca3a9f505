import { Group, List, Stack, Text } from "@mantine/core";
import { useNow } from "../../app/clock";
import { span } from "../../format/time";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import type { ConnectionUsage } from "../../status/connectionUsage";
import { HealthBadge } from "../../status/HealthBadge";
import { connectionText } from "../../text/connections";

const text = connectionText.use;

/** The worst status of a source or sink across its workflows. Renders nothing if it is unused. */
export function ConnectionStatus({ uses }: { uses: readonly ConnectionUsage[] | undefined }) {
  const [worst] = uses ?? [];
  if (!uses || !worst) return "–";
  const affected = uses.filter((use) => use.reason !== undefined).length;
  return (
    <Stack gap={2}>
      <Group>
        <HealthBadge health={worst.health} />
      </Group>
      <ConnectionError use={worst} />
      {affected > 1 && (
        <Text size="xs" c="dimmed">
          {text.affected(affected, uses.length)}
        </Text>
      )}
    </Stack>
  );
}

/** The error, its duration and the backlog. */
function ConnectionError({ use: { reason, sinceMs, waiting } }: { use: ConnectionUsage }) {
  const now = useNow();
  if (reason === undefined) return null;
  const parts = [
    sinceMs === undefined ? "" : text.since(span(now - sinceMs)),
    reason,
    waiting === undefined || waiting === 0 ? "" : text.waiting(waiting),
  ];
  return (
    <Text size="sm" style={{ overflowWrap: "anywhere" }}>
      <ServerMessage>{parts.filter(Boolean).join("; ")}</ServerMessage>
    </Text>
  );
}

/** The workflows that use a source or sink, with its status in each. */
export function Uses({
  workflows,
  uses,
}: {
  workflows: readonly string[];
  uses: readonly ConnectionUsage[];
}) {
  const rank = (workflow: string) => {
    const index = uses.findIndex((use) => use.workflow === workflow);
    return index === -1 ? uses.length : index;
  };
  return (
    <List listStyleType="none" spacing="xs">
      {workflows
        .toSorted((a, b) => rank(a) - rank(b))
        .map((workflow) => {
          const use = uses[rank(workflow)];
          return (
            <List.Item key={workflow} data-workflow={workflow}>
              <Group gap="xs">
                {use && <HealthBadge health={use.health} />}
                <LinkAnchor to="/workflows/$id" params={{ id: workflow }}>
                  {workflow}
                </LinkAnchor>
              </Group>
              {use && <ConnectionError use={use} />}
            </List.Item>
          );
        })}
    </List>
  );
}
