import { Badge, Group, Stack, Text } from "@mantine/core";
import type { BufferGroup } from "../../api/cluster";
import { WorkflowLink } from "../../components/WorkflowLink";
import { ServerMessage } from "../../components/ServerMessage";
import { StackTable, type Column } from "../../components/StackTable";
import { cluster as strings } from "../../text/cluster";
import { describeReplica } from "./status";

const STYLES = {
  healthy: { color: "teal", shape: "●" },
  under_replicated: { color: "yellow", shape: "▲" },
  no_leader: { color: "red", shape: "◆" },
  no_quorum: { color: "red", shape: "◆" },
  conflict: { color: "red", shape: "≠" },
} as const;

/** The number of workflows that are listed per group. */
const WORKFLOWS_SHOWN = 8;

const COLUMNS: Column<BufferGroup>[] = [
  { key: "group", label: strings.bufferGroup, cell: (group) => strings.groupName(group.group) },
  { key: "state", label: strings.state, cell: (group) => <StateBadge state={group.state} /> },
  { key: "leader", label: strings.groupLeader, cell: (group) => group.leader ?? "–" },
  { key: "replicas", label: strings.replicas, cell: (group) => <Replicas replicas={group.replicas} /> },
  {
    key: "workflows",
    label: strings.workflowCount,
    cell: (group) => <Workflows ids={group.workflows} />,
  },
];

/** The groups of the cluster buffer, with their replicas and workflows. */
export function BufferGroups({ groups }: { groups: readonly BufferGroup[] }) {
  return (
    <StackTable
      label={strings.bufferGroups}
      rows={groups}
      columns={COLUMNS}
      rowKey={(group) => String(group.group)}
    />
  );
}

function StateBadge({ state }: { state: BufferGroup["state"] }) {
  const { color, shape } = STYLES[state];
  return (
    <Badge variant="outline" tt="none" color={color} leftSection={<span aria-hidden>{shape}</span>}>
      {strings.groupState[state]}
    </Badge>
  );
}

function Replicas({ replicas }: { replicas: BufferGroup["replicas"] }) {
  return (
    <Stack gap={0}>
      {replicas.map((replica, index) => (
        // A node appears twice while its replica is being replaced.
        <Text key={index} size="sm" fw={replica.lag == null ? 600 : 400}>
          {describeReplica(replica)} {replica.error != null && <ServerMessage>{replica.error}</ServerMessage>}
        </Text>
      ))}
    </Stack>
  );
}

function Workflows({ ids }: { ids: readonly string[] }) {
  if (ids.length === 0) return "–";
  return (
    <Group gap="xs">
      {ids.slice(0, WORKFLOWS_SHOWN).map((id) => (
        <WorkflowLink key={id} id={id} size="sm" />
      ))}
      {ids.length > WORKFLOWS_SHOWN && (
        <Text size="sm" c="dimmed">
          {strings.moreWorkflows(ids.length - WORKFLOWS_SHOWN)}
        </Text>
      )}
    </Group>
  );
}
