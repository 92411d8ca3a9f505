import { Badge, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { setDraining, type Worker } from "../../api/cluster";
import { count } from "../../format/numbers";
import { Empty } from "../../components/Empty";
import { ErrorAlert } from "../../components/ErrorAlert";
import { ActionButton } from "../../components/Action";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { cluster as strings } from "../../text/cluster";

const STYLES = {
  draining: { color: "yellow", shape: "↻" },
  alive: { color: "teal", shape: "●" },
  gone: { color: "gray", shape: "?" },
} as const;

function State({ worker }: { worker: Worker }) {
  const states = [worker.alive ? "alive" : "gone", ...(worker.draining ? ["draining"] : [])] as const;
  return states.map((state) => {
    const style = STYLES[state as keyof typeof STYLES];
    return (
      <Badge
        key={state}
        variant="outline"
        tt="none"
        mr={4}
        color={style.color}
        leftSection={<span aria-hidden>{style.shape}</span>}
      >
        {strings[state as keyof typeof STYLES]}
      </Badge>
    );
  });
}

/** The nodes that run workflows. Draining is reversible, so it needs no confirmation. */
export function Workers({ workers }: { workers: readonly Worker[] }) {
  const client = useQueryClient();
  const change = useMutation({
    mutationFn: ({ worker, draining }: { worker: Worker; draining: boolean }) =>
      setDraining(worker.id, draining),
    onSuccess: (worker) => {
      const message = worker.draining ? strings.drainDone : strings.resumeDone;
      notifications.show({ message: message(worker.name) });
    },
    onSettled: () => client.invalidateQueries({ queryKey: ["workers"] }),
  });
  if (workers.length === 0) return <Empty title={strings.noWorkers}>{strings.noWorkersHint}</Empty>;
  const columns: Column<Worker>[] = [
    {
      key: "worker",
      label: strings.worker,
      cell: (worker) => (
        <Text span fw={600} size="sm" title={worker.id}>
          {worker.name}
        </Text>
      ),
    },
    { key: "state", label: strings.state, cell: (worker) => <State worker={worker} /> },
    { key: "seen", label: strings.lastSeen, cell: (worker) => <Ago ms={worker.seen_at} /> },
    { key: "held", label: strings.workflowCount, alignEnd: true, cell: (worker) => count(worker.workflows) },
    {
      key: "actions",
      label: strings.actions,
      hideHeader: true,
      alignEnd: true,
      cell: (worker) => (
        <ActionButton
          operation={worker.draining ? "resumeWorker" : "drainWorker"}
          size="xs"
          variant="default"
          loading={change.isPending && change.variables.worker.id === worker.id}
          aria-label={`${worker.draining ? strings.resume : strings.drain} ${worker.name}`}
          onClick={() => change.mutate({ worker, draining: !worker.draining })}
        >
          {worker.draining ? strings.resume : strings.drain}
        </ActionButton>
      ),
    },
  ];
  return (
    <>
      {change.error && <ErrorAlert error={change.error} />}
      <StackTable label={strings.workers} rows={workers} columns={columns} rowKey={(worker) => worker.id} />
    </>
  );
}
