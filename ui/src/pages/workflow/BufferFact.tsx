import { Badge, Group } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { clusterQuery } from "../../api/cluster";
import { asProblem } from "../../api/problem";
import { migrateToClusterBuffer, workflowQuery, type LoadedWorkflow } from "../../api/workflows";
import { ActionButton } from "../../components/Action";
import { member } from "../../format/exact";
import { workflowText } from "../../text/workflows";

const text = workflowText.facts;

/** The buffer that holds a workflow's data. In a cluster, a file buffer can be replicated with one click. */
export function BufferFact({ loaded }: { loaded: LoadedWorkflow }) {
  const { id, status } = loaded.view;
  const buffer = status?.buffer;
  const isMovable = buffer?.type === "file" && member(loaded.document["buffer"], "type") !== "cluster";
  const { data: cluster } = useQuery({ ...clusterQuery, refetchInterval: false, enabled: isMovable });
  const client = useQueryClient();
  const migrate = useMutation({
    mutationFn: () => migrateToClusterBuffer(id),
    onSuccess: () => notifications.show({ message: text.migrateStarted }),
    onError: (error) => {
      const { errors, message } = asProblem(error);
      notifications.show({ color: "red", message: errors[0]?.message ?? message });
    },
    onSettled: () => client.invalidateQueries({ queryKey: workflowQuery(id).queryKey }),
  });
  if (buffer == null) return "–";
  const voters = cluster?.members.filter((node) => node.voter).length ?? 0;
  return (
    <Group component="span" gap="xs">
      {buffer.group == null ? buffer.type : text.bufferGroup(buffer.group)}
      {buffer.unreplicated === true && (
        <Badge component="span" color="yellow" variant="light" tt="none" title={text.unreplicatedHint}>
          {text.unreplicated}
        </Badge>
      )}
      {isMovable && voters > 1 && (
        <ActionButton
          operation="migrateWorkflow"
          size="compact-xs"
          variant="light"
          loading={migrate.isPending}
          onClick={() => migrate.mutate()}
        >
          {text.migrate}
        </ActionButton>
      )}
    </Group>
  );
}
