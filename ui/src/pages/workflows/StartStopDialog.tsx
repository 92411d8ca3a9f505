import { Checkbox, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { startWorkflow, stopWorkflow, type Workflow } from "../../api/workflows";
import { useLive } from "../../app/live";
import { displayName } from "../../app/names";
import { Confirm } from "../../components/Confirm";
import { waitingMessages } from "../../status/states";
import { text as base } from "../../text/en";
import { workflowText } from "../../text/workflows";
import { Readiness } from "./wizard/Readiness";

/** Confirms starting or stopping a workflow. */
export function StartStopDialog({ workflow, onClose }: { workflow: Workflow; onClose: () => void }) {
  const [drain, setDrain] = useState(false);
  const client = useQueryClient();
  const metrics = useLive((live) => live.metricsByWorkflow[workflow.id]);
  const { id, active } = workflow;
  const strings = active ? workflowText.stop : workflowText.start;
  const label = active ? base.action.stop : base.action.start;
  const change = useMutation({
    mutationFn: () => (active ? stopWorkflow(id, drain) : startWorkflow(id)),
    onSuccess: async () => {
      onClose();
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
    <Confirm
      title={strings.title(displayName(workflow))}
      submit={label}
      pending={change.isPending}
      error={change.error}
      onConfirm={() => change.mutate()}
      onClose={onClose}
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
  );
}
