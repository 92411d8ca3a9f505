import { infiniteQueryOptions } from "@tanstack/react-query";
import { isLosslessNumber, parse } from "lossless-json";
import { api, data } from "./client";

/** Server-side audit log filters. */
export interface AuditFilter {
  readonly user?: string;
  readonly action?: string;
  readonly entity_kind?: string;
  readonly entity_id?: string;
  readonly from_ms?: number;
  readonly until_ms?: number;
}

/** An audit log entry. Numbers in its details keep full precision. */
export interface AuditEntry {
  readonly sequence: number;
  readonly at: string;
  readonly user: string;
  readonly action: string;
  readonly entity_kind: string;
  readonly entity_id: string;
  readonly details: unknown;
}

export interface AuditPage {
  readonly data: readonly AuditEntry[];
  readonly next: number | undefined;
}

interface RawAuditPage {
  data: (Omit<AuditEntry, "sequence"> & { sequence: unknown })[];
  next?: unknown;
}

const toNumber = (value: unknown): number => Number(isLosslessNumber(value) ? value.value : value);

/** Parses a page of the audit log without rounding numbers. */
export function parseAuditPage(text: string): AuditPage {
  const parsed = parse(text) as RawAuditPage;
  return {
    data: parsed.data.map((entry) => ({ ...entry, sequence: toNumber(entry.sequence) })),
    next: parsed.next == null ? undefined : toNumber(parsed.next),
  };
}

/** The audit log, newest first, with cursor pagination. */
export const auditQuery = (filter: AuditFilter) =>
  infiniteQueryOptions({
    queryKey: ["audit", filter],
    initialPageParam: undefined as number | undefined,
    queryFn: async ({ pageParam }) => {
      const before = pageParam === undefined ? {} : { before: pageParam };
      const query = { ...filter, ...before, limit: 100 };
      const text: string = await data(api.GET("/api/audit", { params: { query }, parseAs: "text" }));
      return parseAuditPage(text);
    },
    getNextPageParam: (page) => page.next,
    // A refetch on window focus would reset the reader's position.
    refetchOnWindowFocus: false,
    staleTime: 60_000,
  });
