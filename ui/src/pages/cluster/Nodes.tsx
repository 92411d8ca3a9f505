import { Badge, Checkbox, Group, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { transferLeadership, removeNode, type Cluster, type Member } from "../../api/cluster";
import { Confirm } from "../../components/Confirm";
import { Empty } from "../../components/Empty";
import { ActionButton } from "../../components/Action";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { cluster as strings } from "../../text/cluster";
import { stateOf } from "../dashboard/quorum";
import { DiskSpace } from "./DiskSpace";
import { NodeStateBadge } from "./NodeStateBadge";
import { hostsStore } from "./status";

interface Props {
  cluster: Cluster;
  /** When the response arrived. Ages are relative to it. */
  receivedAtMs: number;
}

type PendingAction = { member: Member; action: "lead" | "remove" };

const ROLE_COLORS: Readonly<Record<string, string>> = { leader: "teal", candidate: "yellow" };

/** Cluster members and their administrative actions. */
export function Nodes({ cluster, receivedAtMs }: Props) {
  const [pendingAction, setPendingAction] = useState<PendingAction>();
  if (cluster.members.length === 0) return <Empty title={strings.noNodes} />;
  const columns: Column<Member>[] = [
    {
      key: "name",
      label: strings.name,
      cell: (member) => (
        <Group gap={6}>
          <Text span fw={600} size="sm" title={member.id}>
            {member.name}
          </Text>
          {member.name === cluster.node && (
            <Text span size="xs" c="dimmed">
              {strings.thisNode}
            </Text>
          )}
        </Group>
      ),
    },
    {
      key: "state",
      label: strings.state,
      cell: (member) => <NodeStateBadge state={stateOf(cluster, member)} />,
    },
    {
      key: "role",
      label: strings.role,
      cell: (member) => (
        <Group gap={6}>
          {/* The last known role of an unreachable node would be misleading. */}
          {stateOf(cluster, member) !== "unreachable" && (
            <Badge variant="outline" tt="none" color={ROLE_COLORS[member.role] ?? "gray"}>
              {member.role}
            </Badge>
          )}
          {hostsStore(cluster) && (
            <Text span size="xs" c="dimmed">
              {member.voter ? strings.voter : strings.nonVoter}
            </Text>
          )}
        </Group>
      ),
    },
    {
      key: "heard",
      label: strings.lastContact,
      cell: (member) => <Ago ms={member.heard_ms_ago == null ? null : receivedAtMs - member.heard_ms_ago} />,
    },
    { key: "disk", label: strings.disk, width: 190, cell: (member) => <DiskSpace disk={member.disk} /> },
    { key: "address", label: strings.address, cell: (member) => member.address || "–" },
    { key: "version", label: strings.version, cell: (member) => member.version ?? "–" },
  ];
  const actions: Column<Member> = {
    key: "actions",
    label: strings.actions,
    hideHeader: true,
    alignEnd: true,
    cell: (member) => (
      <Group gap={6} justify="flex-end" wrap="nowrap">
        {member.voter && member.role !== "leader" && (
          <ActionButton
            operation="transferLeader"
            size="xs"
            variant="default"
            onClick={() => setPendingAction({ member, action: "lead" })}
          >
            {strings.makeLeader}
          </ActionButton>
        )}
        <ActionButton
          operation="removeNode"
          size="xs"
          variant="light"
          color="red"
          onClick={() => setPendingAction({ member, action: "remove" })}
        >
          {strings.remove}
        </ActionButton>
      </Group>
    ),
  };
  const close = () => setPendingAction(undefined);
  return (
    <>
      <StackTable
        label={strings.nodes}
        rows={cluster.members}
        // A single node can neither transfer leadership nor be removed.
        columns={hostsStore(cluster) && cluster.members.length > 1 ? [...columns, actions] : columns}
        rowKey={(member) => member.id}
      />
      {pendingAction?.action === "lead" && (
        <TransferLeadershipDialog member={pendingAction.member} leader={cluster.leader} onClose={close} />
      )}
      {pendingAction?.action === "remove" && (
        <RemoveNodeDialog member={pendingAction.member} cluster={cluster} onClose={close} />
      )}
    </>
  );
}

function useChange(run: () => Promise<unknown>, done: string, onClose: () => void) {
  const client = useQueryClient();
  return useMutation({
    mutationFn: run,
    onSuccess: () => {
      notifications.show({ message: done });
      onClose();
    },
    onSettled: () => client.invalidateQueries({ queryKey: ["cluster"] }),
  });
}

interface TransferLeadershipProps {
  member: Member;
  leader: string | null | undefined;
  onClose: () => void;
}

function TransferLeadershipDialog({ member, leader, onClose }: TransferLeadershipProps) {
  const change = useChange(
    () => transferLeadership(member.name),
    strings.makeLeaderDone(member.name),
    onClose,
  );
  return (
    <Confirm
      title={strings.makeLeaderTitle(member.name)}
      submit={strings.makeLeader}
      pending={change.isPending}
      error={change.error}
      onConfirm={() => change.mutate()}
      onClose={onClose}
    >
      <Text size="sm">{strings.makeLeaderEffect(leader)}</Text>
    </Confirm>
  );
}

interface RemoveNodeProps {
  member: Member;
  cluster: Cluster;
  onClose: () => void;
}

function RemoveNodeDialog({ member, cluster, onClose }: RemoveNodeProps) {
  const [isForced, setForced] = useState(false);
  const change = useChange(() => removeNode(member.name, isForced), strings.removeDone(member.name), onClose);
  const unreplicated = (cluster.unreplicated_data ?? []).filter((data) => data.node === member.name);
  return (
    <Confirm
      danger
      title={strings.removeTitle(member.name)}
      submit={strings.remove}
      pending={change.isPending}
      error={change.error}
      onConfirm={() => change.mutate()}
      onClose={onClose}
    >
      <Text size="sm">{strings.removeEffect(member.role, member.voter)}</Text>
      {unreplicated.length > 0 && <Text size="sm">{strings.removeLoses}</Text>}
      {unreplicated.map((data) => (
        <Text key={data.workflow} size="sm" fw={600}>
          {strings.unreplicatedData(data)}
        </Text>
      ))}
      {unreplicated.length > 0 && stateOf(cluster, member) !== "unreachable" && (
        <Checkbox
          label={strings.removeForce}
          checked={isForced}
          onChange={(event) => setForced(event.currentTarget.checked)}
        />
      )}
      <Text size="sm">{strings.removeFaultTolerance(cluster.survives)}</Text>
    </Confirm>
  );
}
