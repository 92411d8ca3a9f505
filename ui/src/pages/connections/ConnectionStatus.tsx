import { Group, List, Stack, Text } from "@mantine/core";
import { useNow } from "../../app/clock";
import { formatDuration } from "../../format/time";
import { WorkflowLink } from "../../components/WorkflowLink";
import { ServerMessage } from "../../components/ServerMessage";
import type { ConnectionUsage } from "../../status/connectionUsage";
import { HealthBadge } from "../../status/HealthBadge";
import { connectionText } from "../../text/connections";

const text = connectionText.usage;

/** The worst status of a source or sink across its workflows. Renders nothing if it is unused. */
export function ConnectionStatus({ usages }: { usages: readonly ConnectionUsage[] | undefined }) {
  const [worst] = usages ?? [];
  if (!usages || !worst) return "–";
  const affected = usages.filter((usage) => usage.reason !== undefined).length;
  return (
    <Stack gap={2}>
      <Group>
        <HealthBadge health={worst.health} />
      </Group>
      <ConnectionError usage={worst} />
      {affected > 1 && (
        <Text size="xs" c="dimmed">
          {text.affected(affected, usages.length)}
        </Text>
      )}
    </Stack>
  );
}

/** The error, its duration and the backlog. */
function ConnectionError({ usage: { reason, sinceMs, waiting } }: { usage: ConnectionUsage }) {
  const now = useNow();
  if (reason === undefined) return null;
  const parts = [
    sinceMs === undefined ? "" : text.since(formatDuration(now - sinceMs)),
    reason,
    waiting === undefined || waiting === 0 ? "" : text.backlog(waiting),
  ];
  return (
    <Text size="sm" style={{ overflowWrap: "anywhere" }}>
      <ServerMessage>{parts.filter(Boolean).join("; ")}</ServerMessage>
    </Text>
  );
}

/** The workflows that use a source or sink, with its status in each. */
export function UsageList({
  workflows,
  usages,
}: {
  workflows: readonly string[];
  usages: readonly ConnectionUsage[];
}) {
  const rank = (workflow: string) => {
    const index = usages.findIndex((usage) => usage.workflow === workflow);
    return index === -1 ? usages.length : index;
  };
  return (
    <List listStyleType="none" spacing="xs">
      {workflows
        .toSorted((a, b) => rank(a) - rank(b))
        .map((workflow) => {
          const usage = usages[rank(workflow)];
          return (
            <List.Item key={workflow} data-workflow={workflow}>
              <Group gap="xs">
                {usage && <HealthBadge health={usage.health} />}
                <WorkflowLink id={workflow} />
              </Group>
              {usage && <ConnectionError usage={usage} />}
            </List.Item>
          );
        })}
    </List>
  );
}
