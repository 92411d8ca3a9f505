import { queryOptions } from "@tanstack/react-query";
import { api, data, csrfHeader, type Schemas } from "./client";

export type DeadLetter = Schemas["DeadLetter"];
export type DeadLetterPage = Schemas["DeadLetterPage"];
export type Selection = Schemas["Selection"];
export type Job = Schemas["Job"];
/** A group of one workflow's dead letters that share a cause. */
export type Cause = Schemas["LetterGroup"];
export type Causes = Schemas["LetterGroups"];
export type Replacement = Schemas["Payload"];

/** A bulk action on dead letters. */
export type Action = Job["action"];

/** Server-side dead letter filters. */
export interface DeadLetterFilter {
  readonly node?: string;
  /** The sink or step where the messages failed. */
  readonly origin?: string;
  readonly kind?: string;
  /** The cause's normalized reason, without message-specific parts. */
  readonly reason?: string;
  /** The message ID. */
  readonly message?: string;
  /** Text to find in the ID, key or payload. */
  readonly contains?: string;
  readonly closed?: boolean;
}

interface PageQuery {
  /** The lowest sequence number to return. */
  readonly from?: number;
  /** Maximum results per node. */
  readonly limit: number;
}

/** A page of a workflow's dead letters, from every node that responds. */
export const deadLettersQuery = (workflow: string, filter: DeadLetterFilter, page: PageQuery) =>
  queryOptions({
    queryKey: ["dead-letters", workflow, "list", filter, page] as const,
    // Keep the previous page while the next one loads, but not results of a different filter.
    placeholderData: (before, previousQuery) =>
      previousQuery?.queryKey[1] === workflow &&
      JSON.stringify(previousQuery.queryKey[3]) === JSON.stringify(filter)
        ? before
        : undefined,
    queryFn: () =>
      data(
        api.GET("/api/workflows/{id}/dead-letters", {
          params: { path: { id: workflow }, query: { ...filter, ...page, preview: true } },
        }),
      ),
  });

/** Dead letter causes, most frequent first, for one workflow or for all in a single request. */
export const causesQuery = (workflow?: string) =>
  queryOptions({
    queryKey: ["dead-letters", workflow ?? "", "causes"],
    queryFn: () =>
      workflow === undefined
        ? data(api.GET("/api/dead-letters/groups"))
        : data(api.GET("/api/workflows/{id}/dead-letters/groups", { params: { path: { id: workflow } } })),
  });

/** One dead letter with its message. */
export const deadLetterQuery = (workflow: string, node: string, seq: number) =>
  queryOptions({
    queryKey: ["dead-letters", workflow, "one", node, seq],
    queryFn: () =>
      data(
        api.GET("/api/workflows/{id}/dead-letters/{node}/{seq}", {
          params: { path: { id: workflow, node, seq } },
        }),
      ),
  });

/** Replays a dead letter, optionally with a replacement payload. */
export const replayDeadLetter = (
  workflow: string,
  { node, seq }: Pick<DeadLetter, "node" | "seq">,
  message: Replacement | undefined,
) =>
  data(
    api.POST("/api/workflows/{id}/dead-letters/{node}/{seq}/replay", {
      params: { ...csrfHeader, path: { id: workflow, node, seq } },
      body: message === undefined ? {} : { message },
    }),
  );

/** Permanently discards a dead letter. */
export const discardDeadLetter = (workflow: string, { node, seq }: Pick<DeadLetter, "node" | "seq">) =>
  data(
    api.POST("/api/workflows/{id}/dead-letters/discard", {
      params: { ...csrfHeader, path: { id: workflow } },
      body: { node, seqs: [seq], all: false },
    }),
  );

/** Starts a server-side job that replays or discards dead letters in sequence. */
export const startJob = (workflow: string, body: Schemas["JobDraft"]) =>
  data(
    api.POST("/api/workflows/{id}/dead-letters/jobs", {
      params: { ...csrfHeader, path: { id: workflow } },
      body,
    }),
  );

export const cancelJob = (id: string) =>
  data(api.POST("/api/jobs/{id}/cancel", { params: { ...csrfHeader, path: { id } } }));

/** Polling interval for job progress. */
const JOB_POLL_MS = 1_000;

/** Running and finished jobs. The server stores them, so they survive a page reload. */
export const jobsQuery = (workflow?: string) =>
  queryOptions({
    queryKey: ["jobs", workflow ?? ""],
    queryFn: async () =>
      (await data(api.GET("/api/jobs", { params: { query: workflow === undefined ? {} : { workflow } } })))
        .data,
    refetchInterval: ({ state }) =>
      state.data?.some((job) => job.state === "running") ? JOB_POLL_MS : 10_000,
  });

/** Maximum dead letters per node to scan for replays that failed again. */
const FAILED_AGAIN_SCAN_MAX = 1_000;

/** The number of messages replayed by a job that have failed again. */
export const failedAgainQuery = ({ id, workflow, action, dry_run: isDryRun, changed, nodes }: Job) =>
  queryOptions({
    queryKey: ["jobs", "again", id],
    enabled: action === "replay" && !isDryRun && changed > 0,
    refetchInterval: 5_000,
    queryFn: async () => {
      const counts = nodes.map(async ({ node, end }) => {
        if (end == null) return 0;
        const query = { node, from: end, closed: true, limit: FAILED_AGAIN_SCAN_MAX };
        const page = await data(
          api.GET("/api/workflows/{id}/dead-letters", { params: { path: { id: workflow }, query } }),
        );
        return page.data.filter(({ replay_of: before }) => before != null && before.seq < end).length;
      });
      return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
    },
  });

export const jobQuery = (id: string) =>
  queryOptions({
    queryKey: ["jobs", "one", id],
    queryFn: () => data(api.GET("/api/jobs/{id}", { params: { path: { id } } })),
    refetchInterval: ({ state }) => (state.data?.state === "running" ? JOB_POLL_MS / 2 : false),
  });
