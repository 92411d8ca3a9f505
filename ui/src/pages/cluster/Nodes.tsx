import { Badge, Group, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { transferLeadership, removeNode, type Backlog, type Cluster, type Member } from "../../api/cluster";
import { Confirm } from "../../components/Confirm";
import { Empty } from "../../components/Empty";
import { ActionButton } from "../../components/Action";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { cluster as strings } from "../../text/cluster";
import { DiskSpace } from "./DiskSpace";
import { hostsStore, messagesOf } from "./status";

interface Props {
  cluster: Cluster;
  /** When the response arrived. Ages are relative to it. */
  heardAtMs: number;
  backlogs: readonly Backlog[] | undefined;
}

type PendingAction = { member: Member; what: "lead" | "remove" };

const ROLE_COLORS: Readonly<Record<string, string>> = { leader: "teal", candidate: "yellow" };

/** Cluster members and their administrative actions. */
export function Nodes({ cluster, heardAtMs, backlogs }: Props) {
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
              {strings.here}
            </Text>
          )}
        </Group>
      ),
    },
    {
      key: "role",
      label: strings.role,
      cell: (member) => (
        <Group gap={6}>
          <Badge variant="outline" tt="none" color={ROLE_COLORS[member.role] ?? "gray"}>
            {member.role}
          </Badge>
          {hostsStore(cluster) && (
            <Text span size="xs" c="dimmed">
              {member.voter ? strings.voter : strings.noVoter}
            </Text>
          )}
        </Group>
      ),
    },
    {
      key: "heard",
      label: strings.heard,
      cell: (member) => <Ago ms={member.heard_ms_ago == null ? null : heardAtMs - member.heard_ms_ago} />,
    },
    { key: "disk", label: strings.disk, width: 190, cell: (member) => <DiskSpace disk={member.disk} /> },
    { key: "address", label: strings.address, cell: (member) => member.address || "–" },
    { key: "version", label: strings.version, cell: (member) => member.version ?? "–" },
  ];
  const actions: Column<Member> = {
    key: "actions",
    label: strings.actions,
    quiet: true,
    end: true,
    cell: (member) => (
      <Group gap={6} justify="flex-end" wrap="nowrap">
        {member.voter && member.role !== "leader" && (
          <ActionButton
            operation="transferLeader"
            role="Administrator"
            size="xs"
            variant="default"
            onClick={() => setPendingAction({ member, what: "lead" })}
          >
            {strings.lead}
          </ActionButton>
        )}
        <ActionButton
          operation="removeNode"
          role="Administrator"
          size="xs"
          variant="light"
          color="red"
          onClick={() => setPendingAction({ member, what: "remove" })}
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
      {pendingAction?.what === "lead" && (
        <Lead member={pendingAction.member} leader={cluster.leader} onClose={close} />
      )}
      {pendingAction?.what === "remove" && (
        <Remove member={pendingAction.member} cluster={cluster} backlogs={backlogs} onClose={close} />
      )}
    </>
  );
}

function useChange(act: () => Promise<unknown>, done: string, onClose: () => void) {
  const client = useQueryClient();
  return useMutation({
    mutationFn: act,
    onSuccess: () => {
      notifications.show({ message: done });
      onClose();
    },
    onSettled: () => client.invalidateQueries({ queryKey: ["cluster"] }),
  });
}

interface TransferLeadershipDialog {
  member: Member;
  leader: string | null | undefined;
  onClose: () => void;
}

function Lead({ member, leader, onClose }: TransferLeadershipDialog) {
  const change = useChange(() => transferLeadership(member.name), strings.leadDone(member.name), onClose);
  return (
    <Confirm
      title={strings.leadTitle(member.name)}
      submit={strings.lead}
      pending={change.isPending}
      error={change.error}
      onConfirm={() => change.mutate()}
      onClose={onClose}
    >
      <Text size="sm">{strings.leadEffect(leader)}</Text>
    </Confirm>
  );
}

interface RemoveNodeDialog {
  member: Member;
  cluster: Cluster;
  backlogs: readonly Backlog[] | undefined;
  onClose: () => void;
}

function Remove({ member, cluster, backlogs, onClose }: RemoveNodeDialog) {
  const change = useChange(() => removeNode(member.name), strings.removeDone(member.name), onClose);
  const holds = (backlogs ?? []).filter(
    (backlog) => backlog.node === member.name && !backlog.barred && backlog.messages !== 0,
  );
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
      {holds.length > 0 && <Text size="sm">{strings.removeHolds(holds.length, messagesOf(holds))}</Text>}
      <Text size="sm">{strings.removeSurvives(cluster.survives)}</Text>
    </Confirm>
  );
}
