import { Group, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { lazy, Suspense, useState } from "react";
import { setDraining, type Worker } from "../../api/cluster";
import { count } from "../../format/numbers";
import { Empty } from "../../components/Empty";
import { ErrorAlert } from "../../components/ErrorAlert";
import { ActionButton } from "../../components/Action";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { cluster as strings } from "../../text/cluster";
import { registrationText } from "../../text/workers";
import { NodeStateBadge } from "./NodeStateBadge";

const RegisterWorkerDialog = lazy(async () => ({
  default: (await import("./WorkerDialogs")).RegisterWorkerDialog,
}));
const RemoveWorkerDialog = lazy(async () => ({
  default: (await import("./WorkerDialogs")).RemoveWorkerDialog,
}));

/** Returns a text field of a worker's registration, or an empty string. */
function detail(worker: Worker, name: "host" | "port" | "description"): string {
  const value = worker.details[name];
  return typeof value === "string" || typeof value === "number" ? String(value) : "";
}

function address(worker: Worker): string {
  const host = detail(worker, "host");
  return host === "" ? "–" : [host, detail(worker, "port")].filter(Boolean).join(":");
}

/** A worker that is down stays drained when it returns, so that is shown too. */
function State({ worker }: { worker: Worker }) {
  const state = worker.state ?? (worker.alive ? "online" : "unreachable");
  return (
    <Group gap={4}>
      <NodeStateBadge state={state} />
      {worker.draining && state !== "draining" && <NodeStateBadge state="draining" />}
    </Group>
  );
}

/** The nodes that run workflows, and the button that registers another. */
export function Workers({ workers }: { workers: readonly Worker[] }) {
  const [isRegistering, setRegistering] = useState(false);
  const [removing, setRemoving] = useState<Worker>();
  return (
    <>
      <WorkerTable workers={workers} onRemove={setRemoving} />
      <Group>
        <ActionButton operation="registerWorker" variant="default" onClick={() => setRegistering(true)}>
          {registrationText.register}
        </ActionButton>
      </Group>
      <Suspense>
        {isRegistering && <RegisterWorkerDialog workers={workers} onClose={() => setRegistering(false)} />}
        {removing && <RemoveWorkerDialog worker={removing} onClose={() => setRemoving(undefined)} />}
      </Suspense>
    </>
  );
}

/** Draining is reversible, so it needs no confirmation. */
function WorkerTable({
  workers,
  onRemove,
}: {
  workers: readonly Worker[];
  onRemove: (worker: Worker) => void;
}) {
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
        <>
          <Text span fw={600} size="sm">
            {worker.name}
          </Text>
          <Text size="xs" c="dimmed">
            {[worker.id === worker.name ? "" : worker.id, detail(worker, "description")]
              .filter(Boolean)
              .join(" · ")}
          </Text>
        </>
      ),
    },
    { key: "host", label: strings.host, cell: address },
    { key: "state", label: strings.state, cell: (worker) => <State worker={worker} /> },
    { key: "seen", label: strings.lastSeen, cell: (worker) => <Ago ms={worker.seen_at} /> },
    { key: "held", label: strings.workflowCount, alignEnd: true, cell: (worker) => count(worker.workflows) },
    {
      key: "actions",
      label: strings.actions,
      hideHeader: true,
      alignEnd: true,
      cell: (worker) => (
        <Group gap={6} justify="flex-end" wrap="nowrap">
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
          {!worker.alive && (
            <ActionButton
              operation="deleteWorker"
              size="xs"
              variant="light"
              color="red"
              aria-label={`${registrationText.remove} ${worker.name}`}
              onClick={() => onRemove(worker)}
            >
              {registrationText.remove}
            </ActionButton>
          )}
        </Group>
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
