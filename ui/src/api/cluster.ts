import { queryOptions } from "@tanstack/react-query";
import { api, data, csrfHeader, type Schemas } from "./client";

export type Cluster = Schemas["Cluster"];
export type Member = Schemas["Member"];
export type Worker = Schemas["WorkerView"];
export type NodeState = Schemas["NodeState"];
export type UnreplicatedData = Schemas["UnreplicatedData"];
export type Backlog = Schemas["Backlog"];
export type BufferGroup = Schemas["BufferGroupStatus"];

/** Polling interval while the page is visible. */
const POLL_INTERVAL_MS = 2_000;

/** Request timeout, so that a hung request does not block the next poll. */
const REQUEST_TIMEOUT_MS = 5_000;

/** Polling retries by itself, so a failed request is reported immediately. */
const polling = { refetchInterval: POLL_INTERVAL_MS, retry: false, staleTime: 1_000 } as const;

const withTimeout = (signal: AbortSignal) =>
  AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]);

/** This node's view of the cluster. Polled faster, so that a lost node shows within three seconds. */
export const clusterQuery = queryOptions({
  queryKey: ["cluster"],
  ...polling,
  refetchInterval: 1_000,
  queryFn: ({ signal }) => data(api.GET("/api/cluster", { signal: withTimeout(signal) })),
});

/** All workers. */
export const workersQuery = queryOptions({
  queryKey: ["workers"],
  ...polling,
  queryFn: ({ signal }) => data(api.GET("/api/workers", { signal: withTimeout(signal) })),
});

/** The backlogs on each node's disk. */
export const backlogsQuery = queryOptions({
  queryKey: ["backlogs"],
  ...polling,
  queryFn: ({ signal }) => data(api.GET("/api/backlogs", { signal: withTimeout(signal) })),
});

/** The groups of the cluster buffer. */
export const bufferGroupsQuery = queryOptions({
  queryKey: ["buffer-groups"],
  ...polling,
  queryFn: ({ signal }) => data(api.GET("/api/cluster/buffer-groups", { signal: withTimeout(signal) })),
});

/** A page of workflows with their lease owners. */
export const leasesQuery = (page: number, limit: number) =>
  queryOptions({
    queryKey: ["workflows", "leases", page, limit],
    ...polling,
    queryFn: ({ signal }) =>
      data(api.GET("/api/workflows", { params: { query: { page, limit } }, signal: withTimeout(signal) })),
  });

/** Transfers leadership to a node. */
export const transferLeadership = (name: string) =>
  data(api.POST("/api/cluster/nodes/{name}/lead", { params: { ...csrfHeader, path: { name } } }));

/** Removes a node from the cluster. With `force`, the data that only it has is given up. */
export const removeNode = (name: string, force: boolean) =>
  data(
    api.DELETE("/api/cluster/nodes/{name}", {
      params: { ...csrfHeader, path: { name }, query: force ? { force } : {} },
    }),
  );

/** Registers a worker before its process starts. */
export const registerWorker = (body: Schemas["WorkerDraft"]) =>
  data(api.POST("/api/workers", { params: csrfHeader, body }));

/** Deletes a worker's registration. */
export const deleteWorker = ({ id, etag }: Worker) =>
  data(
    api.DELETE("/api/workers/{id}", {
      params: { header: { ...csrfHeader.header, "If-Match": etag }, path: { id } },
    }),
  );

/** Drains a worker, or lets it accept workflows again. */
export const setDraining = (id: string, draining: boolean) => {
  const params = { ...csrfHeader, path: { id } };
  return draining
    ? data(api.POST("/api/workers/{id}/drain", { params }))
    : data(api.POST("/api/workers/{id}/resume", { params }));
};

/** Abandons the backlog of a stream whose node will not come back. */
export const declareLost = (body: Schemas["Loss"]) =>
  data(api.POST("/api/backlogs/declare-lost", { params: csrfHeader, body }));
