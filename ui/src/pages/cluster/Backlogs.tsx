import { Alert, Badge, Code, Text, Textarea } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconAlertTriangle } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { declareLost, type Backlog } from "../../api/cluster";
import { grouped } from "../../format/numbers";
import { Confirm } from "../../components/Confirm";
import { Disclosure } from "../../components/Disclosure";
import { Empty } from "../../components/Empty";
import { ActionButton } from "../../components/Action";
import { WorkflowLink } from "../../components/WorkflowLink";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { cluster as strings } from "../../text/cluster";
import { byUrgency, totalMessages, backlogStateOf } from "./status";

const STYLES = {
  stranded: { color: "red", shape: "◆" },
  barred: { color: "gray", shape: "✕" },
  inUse: { color: "teal", shape: "●" },
} as const;

function BacklogBadge({ backlog }: { backlog: Backlog }) {
  const health = backlogStateOf(backlog);
  const { color, shape } = STYLES[health];
  return (
    <Badge variant="outline" tt="none" color={color} leftSection={<span aria-hidden>{shape}</span>}>
      {strings[health]}
    </Badge>
  );
}

/** Backlogs on disk. Orphaned streams come first, because they need attention. */
export function Backlogs({ backlogs }: { backlogs: readonly Backlog[] }) {
  const [pendingLoss, setPendingLoss] = useState<Backlog>();
  if (backlogs.length === 0) return <Empty title={strings.noBacklogs}>{strings.noBacklogsHint}</Empty>;
  const orphaned = backlogs.filter((backlog) => backlogStateOf(backlog) === "stranded");
  const columns: Column<Backlog>[] = [
    {
      key: "workflow",
      label: strings.workflow,
      cell: (backlog) => <WorkflowLink id={backlog.workflow} fw={600} size="sm" />,
    },
    { key: "state", label: strings.state, cell: (backlog) => <BacklogBadge backlog={backlog} /> },
    { key: "node", label: strings.owner, cell: (backlog) => backlog.node },
    {
      key: "messages",
      label: strings.messages,
      alignEnd: true,
      cell: (backlog) => grouped(backlog.messages),
    },
    { key: "reported", label: strings.reported, cell: (backlog) => <Ago ms={backlog.reported_ms} /> },
    {
      key: "stream",
      label: strings.stream,
      cell: (backlog) => (
        <Disclosure>
          <Code>{backlog.stream}</Code>
        </Disclosure>
      ),
    },
    {
      key: "actions",
      label: strings.actions,
      hideHeader: true,
      alignEnd: true,
      cell: (backlog) =>
        backlogStateOf(backlog) === "stranded" && (
          <ActionButton
            operation="declareLost"
            size="xs"
            variant="light"
            color="red"
            onClick={() => setPendingLoss(backlog)}
          >
            {strings.declareLost}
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
          title={strings.orphanedSummary(orphaned.length, totalMessages(orphaned))}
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
      {pendingLoss && <DeclareLostDialog backlog={pendingLoss} onClose={() => setPendingLoss(undefined)} />}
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
      notifications.show({ message: strings.declareLostDone(workflow) });
      onClose();
    },
    onSettled: () => client.invalidateQueries({ queryKey: ["backlogs"] }),
  });
  return (
    <Confirm
      danger
      title={strings.declareLostTitle(workflow)}
      submit={strings.declareLost}
      requiredText={workflow}
      pending={change.isPending}
      error={change.error}
      onConfirm={() => {
        setMissing(reason.trim() === "");
        if (reason.trim() !== "") change.mutate();
      }}
      onClose={onClose}
    >
      <Text size="sm">
        {messages == null
          ? strings.declareLostUnknownSize(node)
          : strings.declareLostEffect(grouped(messages), node)}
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
