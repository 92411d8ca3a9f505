import { Checkbox, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { startWorkflow, stopWorkflow, type Workflow } from "../../api/workflows";
import { useLive } from "../../app/live";
import { displayName } from "../../app/names";
import { ActionButton } from "../../components/Action";
import { Confirm } from "../../components/Confirm";
import { ErrorAlert } from "../../components/ErrorAlert";
import { waitingMessages } from "../../status/states";
import { text as base } from "../../text/en";
import { workflowText } from "../../text/workflows";
import { Readiness } from "./wizard/Readiness";

/** Starts or stops a workflow after confirmation. */
export function StartStop({ workflow, size = "sm" }: { workflow: Workflow; size?: string }) {
  const [isConfirming, setConfirming] = useState(false);
  const [drain, setDrain] = useState(false);
  const client = useQueryClient();
  // The backlog is shown only in the confirmation dialog.
  const metrics = useLive((live) => (isConfirming ? live.metricsByWorkflow[workflow.id] : undefined));
  const { id, active } = workflow;
  const strings = active ? workflowText.stop : workflowText.start;
  const label = active ? base.action.stop : base.action.start;
  const change = useMutation({
    mutationFn: () => (active ? stopWorkflow(id, drain) : startWorkflow(id)),
    onSuccess: async () => {
      setConfirming(false);
      notifications.show({ message: strings.done(displayName(workflow)) });
      await Promise.all([
        client.invalidateQueries({ queryKey: ["workflows"] }),
        client.invalidateQueries({ queryKey: ["workflow", id] }),
      ]);
    },
  });
  const status = metrics?.status ?? workflow.status;
  const waiting = status ? waitingMessages(status) : undefined;
  return (
    <>
      {workflow.draining && <ResumeButton id={id} size={size} />}
      <ActionButton
        operation={active ? "stopWorkflow" : "startWorkflow"}
        variant={active ? "default" : "filled"}
        size={size}
        aria-label={`${label} ${id}`}
        onClick={() => {
          change.reset();
          setDrain(false);
          setConfirming(true);
        }}
      >
        {label}
      </ActionButton>
      {isConfirming && (
        <Confirm
          title={strings.title(displayName(workflow))}
          submit={label}
          pending={change.isPending}
          error={change.error}
          onConfirm={() => change.mutate()}
          onClose={() => setConfirming(false)}
        >
          <Text size="sm">{active ? workflowText.stop.text : workflowText.start.text(workflow.version)}</Text>
          {!active && <Readiness workflow={id} />}
          {active && (
            <Text size="sm">
              {waiting === undefined ? workflowText.stop.unknown : workflowText.stop.waiting(waiting)}
            </Text>
          )}
          {active && !workflow.draining && (
            <Checkbox
              label={workflowText.stop.drain}
              description={workflowText.stop.drainHint}
              checked={drain}
              onChange={(event) => setDrain(event.currentTarget.checked)}
            />
          )}
        </Confirm>
      )}
    </>
  );
}

/** Cancels a draining stop. */
function ResumeButton({ id, size }: { id: string; size: string }) {
  const client = useQueryClient();
  const start = useMutation({
    mutationFn: () => startWorkflow(id),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: ["workflows"] });
      await client.invalidateQueries({ queryKey: ["workflow", id] });
    },
  });
  return (
    <>
      <ActionButton
        operation="startWorkflow"
        size={size}
        loading={start.isPending}
        onClick={() => start.mutate()}
      >
        {workflowText.stop.resume}
      </ActionButton>
      {start.error && <ErrorAlert error={start.error} />}
    </>
  );
}
