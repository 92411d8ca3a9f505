import type { Schemas } from "../api/client";

type Status = Schemas["WorkflowStatus"];

/** A workflow's status and rates, observed since the page was opened. */
export interface LiveMetrics {
  readonly status: Status;
  /** Recent incoming messages per second; `undefined` until known. */
  readonly inRate: number | undefined;
  /** Delivered messages per second, by sink. */
  readonly outRates: Readonly<Record<string, number>>;
  /** Messages per second by edge, and errors per second by step. */
  readonly edgeRates: Readonly<Record<string, number>>;
  readonly errorRates: Readonly<Record<string, number>>;
  /** The samples that rates are computed from. */
  readonly window: readonly CounterSample[];
}

/** Counter values at one instant. Counters are monotonic within a run. */
interface CounterSample {
  readonly atMs: number;
  readonly next: number | undefined;
  readonly sinks: ReadonlyMap<string, number>;
  readonly edges: ReadonlyMap<string, number>;
  readonly errors: ReadonlyMap<string, number>;
}

/** Averaging window for rates. */
const WINDOW_MS = 5_000;

/** Shorter windows give unreliable rates. */
const WINDOW_MS_MIN = 900;

/** A shared empty map, because there can be thousands of workflows. */
const NONE: ReadonlyMap<string, number> = new Map();

function counts<T>(all: readonly T[] | undefined, toEntry: (each: T) => readonly [string, number]) {
  return all === undefined || all.length === 0 ? NONE : new Map(all.map(toEntry));
}

function sampled(status: Status): CounterSample {
  return {
    atMs: status.at_ms,
    next: status.next ?? undefined,
    sinks: counts(status.sinks, (sink) => [sink.id, sink.delivered ?? sink.next]),
    edges: counts(status.edges, (edge) => [edge.id, edge.passed]),
    errors: counts(status.nodes, (node) => [node.id, node.errors]),
  };
}

function slope(from: CounterSample, to: CounterSample, before: number | undefined, now: number | undefined) {
  const passedMs = to.atMs - from.atMs;
  // A counter that decreased belongs to a new run.
  if (before === undefined || now === undefined || now < before || passedMs < WINDOW_MS_MIN) return undefined;
  return ((now - before) * 1000) / passedMs;
}

function slopes(
  from: CounterSample,
  to: CounterSample,
  countersOf: (sample: CounterSample) => ReadonlyMap<string, number>,
) {
  const rates: Record<string, number> = {};
  const before = countersOf(from);
  for (const [id, now] of countersOf(to)) {
    const rate = slope(from, to, before.get(id), now);
    if (rate !== undefined) rates[id] = rate;
  }
  return rates;
}

/** Applies a status update. */
export function updateMetrics(before: LiveMetrics | undefined, status: Status): LiveMetrics {
  const now = sampled(status);
  const isSameRun = before && before.status.epoch === status.epoch && before.status.node === status.node;
  const previousSamples = isSameRun ? before.window : [];
  const recent = previousSamples.filter((each) => now.atMs - each.atMs <= WINDOW_MS && each.atMs < now.atMs);
  const first = recent[0] ?? now;
  return {
    status,
    inRate: slope(first, now, first.next, now.next),
    outRates: slopes(first, now, (sample) => sample.sinks),
    edgeRates: slopes(first, now, (sample) => sample.edges),
    errorRates: slopes(first, now, (sample) => sample.errors),
    window: [...recent, now],
  };
}
