import type { WorkflowBrief } from "../api/overview";
import { summarize, type StatusSummary } from "../status/summary";
import { useNow } from "./clock";
import { useLive } from "./live";
import { useNameOf } from "./names";
import type { LiveMetrics } from "./liveMetrics";

export interface SummarizedWorkflow<Workflow extends WorkflowBrief = WorkflowBrief> {
  readonly workflow: Workflow;
  readonly metrics: LiveMetrics | undefined;
  readonly statusSummary: StatusSummary;
}

/** Summarizes each workflow's latest status, from the stream or else from the list response. */
export function useSummarized<Workflow extends WorkflowBrief>(
  workflows: readonly Workflow[],
): SummarizedWorkflow<Workflow>[] {
  const metricsByWorkflow = useLive((live) => live.metricsByWorkflow);
  const asOfMs = useLive((live) => live.asOfMs);
  const now = useNow();
  const nowMs = asOfMs ?? now;
  const nameOf = useNameOf();
  return workflows.map((workflow) => {
    const metrics = metricsByWorkflow[workflow.id];
    const input = { active: workflow.active, status: metrics?.status ?? workflow.status, nowMs, nameOf };
    return { workflow, metrics, statusSummary: summarize(input) };
  });
}
