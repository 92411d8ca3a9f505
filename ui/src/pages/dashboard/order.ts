import type { Member } from "../../api/cluster";
import type { SummarizedWorkflow } from "../../app/summaries";
import { isNearlyFull, usedFraction, type Disk } from "../../status/disk";
import { HEALTH_STYLES, needsAttention, sinkLagMs, waitingMessages, type Status } from "../../status/states";

/** The dashboard's workflow groups. */
export interface Groups {
  /** Most urgent first. */
  readonly attention: readonly SummarizedWorkflow[];
  readonly healthy: readonly SummarizedWorkflow[];
  /** Stopped or completed. */
  readonly notRunning: readonly SummarizedWorkflow[];
}

/** The latest known status. */
export function statusOf({ metrics, workflow }: SummarizedWorkflow): Status | null | undefined {
  return metrics?.status ?? workflow.status;
}

/** The rate of the slowest sink. */
export function slowest(rates: Readonly<Record<string, number>> | undefined): number | undefined {
  const values = Object.values(rates ?? {});
  return values.length === 0 ? undefined : Math.min(...values);
}

const isProblem = (item: SummarizedWorkflow) => needsAttention(item.statusSummary.health, statusOf(item));

function byUrgency(a: SummarizedWorkflow, b: SummarizedWorkflow): number {
  const urgency =
    HEALTH_STYLES[b.statusSummary.health].urgency - HEALTH_STYLES[a.statusSummary.health].urgency;
  const dead = (statusOf(b)?.dead_letters ?? 0) - (statusOf(a)?.dead_letters ?? 0);
  return urgency || dead || a.workflow.id.localeCompare(b.workflow.id);
}

/** Groups workflows, with problems first. */
export function groupWorkflows(summarized: readonly SummarizedWorkflow[]): Groups {
  const sorted = [...summarized].sort(byUrgency);
  const others = sorted.filter((item) => !isProblem(item));
  const isNotRunning = ({ statusSummary }: SummarizedWorkflow) =>
    statusSummary.health === "stopped" || statusSummary.health === "completed";
  return {
    attention: sorted.filter(isProblem),
    healthy: others.filter((item) => !isNotRunning(item)),
    notRunning: others.filter(isNotRunning),
  };
}

type WithDisk = Member & { readonly disk: Disk };

/** Nodes with known disk usage, fullest first. */
export function byFreeSpace(members: readonly Member[]): WithDisk[] {
  const withDisk = members.flatMap((member) => (member.disk ? [{ ...member, disk: member.disk }] : []));
  return withDisk.sort((a, b) => usedFraction(b.disk) - usedFraction(a.disk) || a.name.localeCompare(b.name));
}

/** Nodes with nearly full disks, fullest first. */
export function nearlyFull(members: readonly Member[]): WithDisk[] {
  return byFreeSpace(members).filter(({ disk }) => isNearlyFull(disk));
}

/** Totals across workflows. A rate is `undefined` until at least one is known. */
export interface Totals {
  readonly inRate: number | undefined;
  readonly outRate: number | undefined;
  readonly waiting: number;
  /** The age of the oldest waiting message. */
  readonly oldestMs: number | undefined;
  readonly deadLetters: number;
}

/** Computes totals across workflows. */
export function totals(summarized: readonly SummarizedWorkflow[]): Totals {
  const add = (a: number | undefined, b: number | undefined) => (b === undefined ? a : (a ?? 0) + b);
  let all: Totals = {
    inRate: undefined,
    outRate: undefined,
    waiting: 0,
    oldestMs: undefined,
    deadLetters: 0,
  };
  for (const item of summarized) {
    const status = statusOf(item);
    const ages = (status?.sinks ?? []).flatMap((sink) =>
      sink.backlog > 0 ? (sinkLagMs(sink, status?.at_ms ?? 0) ?? []) : [],
    );
    all = {
      inRate: add(all.inRate, item.metrics?.inRate),
      outRate: Object.values(item.metrics?.outRates ?? {}).reduce(add, all.outRate),
      waiting: all.waiting + ((status && waitingMessages(status)) ?? 0),
      oldestMs: ages.length === 0 ? all.oldestMs : Math.max(all.oldestMs ?? 0, ...ages),
      deadLetters: all.deadLetters + (status?.dead_letters ?? 0),
    };
  }
  return all;
}
