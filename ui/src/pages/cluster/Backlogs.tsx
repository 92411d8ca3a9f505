import { Alert, Badge, Code, Text, Textarea } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconAlertTriangle } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { declareLost, type Backlog } from "../../api/cluster";
import { grouped } from "../../format/numbers";
import { Confirm } from "../../components/Confirm";
import { Empty } from "../../components/Empty";
import { ActionButton } from "../../components/Action";
import { LinkAnchor } from "../../components/LinkAnchor";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { cluster as strings } from "../../text/cluster";
import { byUrgency, messagesOf, backlogStateOf } from "./status";

const LOOKS = {
  stranded: { color: "red", shape: "◆" },
  barred: { color: "gray", shape: "✕" },
  inUse: { color: "teal", shape: "●" },
} as const;

function Standing({ backlog }: { backlog: Backlog }) {
  const health = backlogStateOf(backlog);
  const { color, shape } = LOOKS[health];
  return (
    <Badge variant="outline" tt="none" color={color} leftSection={<span aria-hidden>{shape}</span>}>
      {strings[health]}
    </Badge>
  );
}

/** Backlogs on disk. Orphaned streams come first, because they need attention. */
export function Backlogs({ backlogs }: { backlogs: readonly Backlog[] }) {
  const [losing, setLosing] = useState<Backlog>();
  if (backlogs.length === 0) return <Empty title={strings.noBacklogs}>{strings.noBacklogsHint}</Empty>;
  const orphaned = backlogs.filter((backlog) => backlogStateOf(backlog) === "stranded");
  const columns: Column<Backlog>[] = [
    {
      key: "workflow",
      label: strings.workflow,
      cell: (backlog) => (
        <LinkAnchor to="/workflows/$id" params={{ id: backlog.workflow }} fw={600} size="sm">
          {backlog.workflow}
        </LinkAnchor>
      ),
    },
    { key: "state", label: strings.state, cell: (backlog) => <Standing backlog={backlog} /> },
    { key: "node", label: strings.owner, cell: (backlog) => backlog.node },
    { key: "messages", label: strings.messages, end: true, cell: (backlog) => grouped(backlog.messages) },
    { key: "reported", label: strings.reported, cell: (backlog) => <Ago ms={backlog.reported_ms} /> },
    {
      key: "stream",
      label: strings.stream,
      cell: (backlog) => <Code style={{ overflowWrap: "anywhere" }}>{backlog.stream}</Code>,
    },
    {
      key: "actions",
      label: strings.actions,
      quiet: true,
      end: true,
      cell: (backlog) =>
        backlogStateOf(backlog) === "stranded" && (
          <ActionButton
            operation="declareLost"
            role="Administrator"
            size="xs"
            variant="light"
            color="red"
            onClick={() => setLosing(backlog)}
          >
            {strings.lose}
          </ActionButton>
        ),
    },
  ];
  return (
    <>
      {orphaned.length > 0 && (
        <Alert
          color="red"
          variant="outline"
          icon={<IconAlertTriangle />}
          title={strings.strandedSum(orphaned.length, messagesOf(orphaned))}
        >
          {strings.backlogsHint}
        </Alert>
      )}
      <StackTable
        label={strings.backlogs}
        rows={byUrgency(backlogs)}
        columns={columns}
        rowKey={(backlog) => `${backlog.node} ${backlog.workflow} ${backlog.stream}`}
      />
      {losing && <DeclareLostDialog backlog={losing} onClose={() => setLosing(undefined)} />}
    </>
  );
}

/** Requires a reason and the workflow's name, because declaring a stream lost is irreversible. */
function DeclareLostDialog({ backlog, onClose }: { backlog: Backlog; onClose: () => void }) {
  const client = useQueryClient();
  const [reason, setReason] = useState("");
  const [isMissing, setMissing] = useState(false);
  const { workflow, stream, node, messages } = backlog;
  const change = useMutation({
    mutationFn: () => declareLost({ workflow, stream, reason: reason.trim() }),
    onSuccess: () => {
      notifications.show({ message: strings.loseDone(workflow) });
      onClose();
    },
    onSettled: () => client.invalidateQueries({ queryKey: ["backlogs"] }),
  });
  return (
    <Confirm
      danger
      title={strings.loseTitle(workflow)}
      submit={strings.lose}
      typed={workflow}
      pending={change.isPending}
      error={change.error}
      onConfirm={() => {
        setMissing(reason.trim() === "");
        if (reason.trim() !== "") change.mutate();
      }}
      onClose={onClose}
    >
      <Text size="sm">
        {messages == null ? strings.loseUnknown(node) : strings.loseEffect(grouped(messages), node)}
      </Text>
      <Code block style={{ whiteSpace: "pre-wrap", overflowWrap: "anywhere" }}>
        {stream}
      </Code>
      <Textarea
        label={strings.reason}
        description={strings.reasonHint}
        value={reason}
        maxLength={1000}
        autosize
        minRows={2}
        error={isMissing && reason.trim() === "" ? strings.reasonMissing : undefined}
        onChange={(event) => setReason(event.currentTarget.value)}
      />
    </Confirm>
  );
}
