import { useMutation, useQueryClient } from "@tanstack/react-query";
import { lazy, Suspense, useState } from "react";
import { startWorkflow, type Workflow } from "../../api/workflows";
import { ActionButton } from "../../components/Action";
import { ErrorAlert } from "../../components/ErrorAlert";
import { text as base } from "../../text/en";

const StartStopDialog = lazy(async () => ({ default: (await import("./StartStopDialog")).StartStopDialog }));

/** Starts or stops a workflow after confirmation. */
export function StartStop({ workflow, size = "sm" }: { workflow: Workflow; size?: string }) {
  const [isConfirming, setConfirming] = useState(false);
  const { id, active } = workflow;
  const label = active ? base.action.stop : base.action.start;
  return (
    <>
      {workflow.draining && <ResumeButton id={id} size={size} />}
      <ActionButton
        operation={active ? "stopWorkflow" : "startWorkflow"}
        variant={active ? "default" : "filled"}
        size={size}
        aria-label={`${label} ${id}`}
        onClick={() => setConfirming(true)}
      >
        {label}
      </ActionButton>
      {isConfirming && (
        <Suspense>
          <StartStopDialog workflow={workflow} onClose={() => setConfirming(false)} />
        </Suspense>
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
        {base.action.resume}
      </ActionButton>
      {start.error && <ErrorAlert error={start.error} />}
    </>
  );
}
