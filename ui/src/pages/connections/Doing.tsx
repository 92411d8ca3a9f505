import { Group, List, Stack, Text } from "@mantine/core";
import { useNow } from "../../app/clock";
import { span } from "../../format/time";
import { LinkAnchor } from "../../parts/LinkAnchor";
import { Said } from "../../parts/Said";
import type { Use } from "../../status/ends";
import { StandingBadge } from "../../status/StandingBadge";
import { connectionText } from "../../text/connections";

const text = connectionText.use;

/** The worst status of a source or sink across its workflows. Renders nothing if it is unused. */
export function Doing({ uses }: { uses: readonly Use[] | undefined }) {
  const [worst] = uses ?? [];
  if (!uses || !worst) return "–";
  const affected = uses.filter((use) => use.reason !== undefined).length;
  return (
    <Stack gap={2}>
      <Group>
        <StandingBadge standing={worst.standing} />
      </Group>
      <Trouble use={worst} />
      {affected > 1 && (
        <Text size="xs" c="dimmed">
          {text.affected(affected, uses.length)}
        </Text>
      )}
    </Stack>
  );
}

/** The error, its duration and the backlog. */
function Trouble({ use: { reason, sinceMs, waiting } }: { use: Use }) {
  const now = useNow();
  if (reason === undefined) return null;
  const said = [
    sinceMs === undefined ? "" : text.since(span(now - sinceMs)),
    reason,
    waiting === undefined || waiting === 0 ? "" : text.waiting(waiting),
  ];
  return (
    <Text size="sm" style={{ overflowWrap: "anywhere" }}>
      <Said>{said.filter(Boolean).join("; ")}</Said>
    </Text>
  );
}

/** The workflows that use a source or sink, with its status in each. */
export function Uses({ workflows, uses }: { workflows: readonly string[]; uses: readonly Use[] }) {
  const rank = (workflow: string) => {
    const at = uses.findIndex((use) => use.workflow === workflow);
    return at === -1 ? uses.length : at;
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
                {use && <StandingBadge standing={use.standing} />}
                <LinkAnchor to="/workflows/$id" params={{ id: workflow }}>
                  {workflow}
                </LinkAnchor>
              </Group>
              {use && <Trouble use={use} />}
            </List.Item>
          );
        })}
    </List>
  );
}
