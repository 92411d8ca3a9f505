import type { Member } from "../../api/cluster";
import type { Judged } from "../../app/verdicts";
import { isTight, taken, type Disk } from "../../status/disk";
import { LOOKS, waitingMessages, type Status } from "../../status/states";

/** The dashboard's workflow groups. */
export interface Groups {
  /** Most urgent first. */
  readonly attention: readonly Judged[];
  readonly inOrder: readonly Judged[];
  /** Stopped or completed. */
  readonly notRunning: readonly Judged[];
}

/** The minimum urgency that needs attention. */
const ATTENTION = LOOKS.blocked.urgency;

/** The latest known status. */
export function statusOf({ pulse, workflow }: Judged): Status | null | undefined {
  return pulse?.status ?? workflow.status;
}

/** The rate of the slowest sink. */
export function slowest(rates: Readonly<Record<string, number>> | undefined): number | undefined {
  const known = Object.values(rates ?? {});
  return known.length === 0 ? undefined : Math.min(...known);
}

/** Whether a workflow needs attention, because of its health or its open dead letters. */
export function needsPerson(judged: Judged): boolean {
  return LOOKS[judged.verdict.standing].urgency >= ATTENTION || (statusOf(judged)?.dead_letters ?? 0) > 0;
}

function byUrgency(a: Judged, b: Judged): number {
  const urgency = LOOKS[b.verdict.standing].urgency - LOOKS[a.verdict.standing].urgency;
  const dead = (statusOf(b)?.dead_letters ?? 0) - (statusOf(a)?.dead_letters ?? 0);
  return urgency || dead || a.workflow.id.localeCompare(b.workflow.id);
}

/** Groups workflows, with problems first. */
export function grouped(judged: readonly Judged[]): Groups {
  const sorted = [...judged].sort(byUrgency);
  const calm = sorted.filter((each) => !needsPerson(each));
  const rests = ({ verdict }: Judged) => verdict.standing === "stopped" || verdict.standing === "completed";
  return {
    attention: sorted.filter(needsPerson),
    inOrder: calm.filter((each) => !rests(each)),
    notRunning: calm.filter(rests),
  };
}

type WithDisk = Member & { readonly disk: Disk };

/** Nodes with known disk usage, fullest first. */
export function byRoom(members: readonly Member[]): WithDisk[] {
  const known = members.flatMap((member) => (member.disk ? [{ ...member, disk: member.disk }] : []));
  return known.sort((a, b) => taken(b.disk) - taken(a.disk) || a.name.localeCompare(b.name));
}

/** Nodes with nearly full disks, fullest first. */
export function tightest(members: readonly Member[]): WithDisk[] {
  return byRoom(members).filter(({ disk }) => isTight(disk));
}

/** Totals across workflows. A rate is `undefined` until at least one is known. */
export interface Sums {
  readonly inRate: number | undefined;
  readonly outRate: number | undefined;
  readonly waiting: number;
  /** The age of the oldest waiting message. */
  readonly oldestMs: number | undefined;
  readonly dead: number;
}

/** Computes totals across workflows. */
export function sums(judged: readonly Judged[]): Sums {
  const add = (one: number | undefined, other: number | undefined) =>
    other === undefined ? one : (one ?? 0) + other;
  let all: Sums = { inRate: undefined, outRate: undefined, waiting: 0, oldestMs: undefined, dead: 0 };
  for (const each of judged) {
    const status = statusOf(each);
    const ages = (status?.sinks ?? []).flatMap((sink) =>
      sink.backlog > 0 && sink.oldest_ms != null ? [(status?.at_ms ?? 0) - sink.oldest_ms] : [],
    );
    all = {
      inRate: add(all.inRate, each.pulse?.inRate),
      outRate: Object.values(each.pulse?.outRates ?? {}).reduce(add, all.outRate),
      waiting: all.waiting + ((status && waitingMessages(status)) ?? 0),
      oldestMs: ages.length === 0 ? all.oldestMs : Math.max(all.oldestMs ?? 0, ...ages),
      dead: all.dead + (status?.dead_letters ?? 0),
    };
  }
  return all;
}
