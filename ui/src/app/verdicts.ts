import type { Brief } from "../api/overview";
import { verdict, type Verdict } from "../status/verdict";
import { useNow } from "./clock";
import { useLive } from "./live";
import { useNameOf } from "./names";
import type { Pulse } from "./pulse";

export interface Judged<Workflow extends Brief = Brief> {
  readonly workflow: Workflow;
  readonly pulse: Pulse | undefined;
  readonly verdict: Verdict;
}

/** Summarizes each workflow's latest status, from the stream or else from the list response. */
export function useJudged<Workflow extends Brief>(workflows: readonly Workflow[]): Judged<Workflow>[] {
  const pulses = useLive((live) => live.pulses);
  const asOfMs = useLive((live) => live.asOfMs);
  const now = useNow();
  const nowMs = asOfMs ?? now;
  const nameOf = useNameOf();
  return workflows.map((workflow) => {
    const pulse = pulses[workflow.id];
    const seen = { active: workflow.active, status: pulse?.status ?? workflow.status, nowMs, nameOf };
    return { workflow, pulse, verdict: verdict(seen) };
  });
}
