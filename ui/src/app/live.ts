import { create } from "zustand";
import type { Schemas } from "../api/client";
import { updateMetrics, type LiveMetrics } from "./liveMetrics";

type Status = Schemas["WorkflowStatus"];

interface Live {
  /** Keyed by workflow ID. */
  readonly metricsByWorkflow: Readonly<Record<string, LiveMetrics>>;
  /** When the stream disconnected; `undefined` while it is open. */
  readonly disconnectedAtMs: number | undefined;
  /** When the data was last current. Set after the stream changes scope, until it delivers again. */
  readonly asOfMs: number | undefined;
}

const INITIAL: Live = { metricsByWorkflow: {}, disconnectedAtMs: undefined, asOfMs: undefined };

/** Live status from the server, over one connection shared by all pages. */
export const useLive = create<Live>(() => INITIAL);

let source: EventSource | undefined;

/** The workflow that the stream is limited to, and since when. Unset means all workflows. */
let scope: { readonly workflow: string; readonly sinceMs: number } | undefined;

/** Opens the stream unless it is already open. It reconnects automatically. */
export function openStream(): void {
  if (source) return;
  source = new EventSource(
    scope ? `/api/events?workflow=${encodeURIComponent(scope.workflow)}` : "/api/events",
  );
  source.onopen = () => useLive.setState({ disconnectedAtMs: undefined });
  source.onerror = () => {
    useLive.setState((live) => ({ disconnectedAtMs: live.disconnectedAtMs ?? Date.now() }));
    // An error response closes the stream permanently. The next request detects an expired session.
    if (source?.readyState === EventSource.CLOSED) {
      source = undefined;
      setTimeout(openStream, 3_000);
    }
  };
  source.addEventListener("status", (event) => {
    const statuses = JSON.parse(event.data as string) as Status[];
    useLive.setState((live) => {
      const metricsByWorkflow = { ...live.metricsByWorkflow };
      for (const status of statuses)
        metricsByWorkflow[status.workflow] = updateMetrics(metricsByWorkflow[status.workflow], status);
      return { metricsByWorkflow, disconnectedAtMs: undefined, asOfMs: undefined };
    });
  });
  source.addEventListener("gone", (event) => {
    const ids = JSON.parse(event.data as string) as string[];
    useLive.setState((live) => ({
      metricsByWorkflow: Object.fromEntries(
        Object.entries(live.metricsByWorkflow).filter(([id]) => !ids.includes(id)),
      ),
    }));
  });
}

function setScope(next: typeof scope): void {
  // Other workflows received no updates while the stream was limited to one.
  if (scope) useLive.setState({ asOfMs: scope.sinceMs });
  scope = next;
  if (!source) return;
  source.close();
  source = undefined;
  openStream();
}

/** Limits the stream to one workflow, with step and edge counters, until the returned function is called. */
export function watch(workflow: string): () => void {
  setScope({ workflow, sinceMs: Date.now() });
  return () => setScope(undefined);
}

/** Closes the stream on logout. */
export function closeStream(): void {
  source?.close();
  source = undefined;
  useLive.setState(INITIAL);
}
