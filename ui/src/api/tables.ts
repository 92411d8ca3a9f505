import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { member, parseExact, type Json } from "../format/exact";
import { api, csrfHeader, data, type Schemas } from "./client";
import { Problem } from "./problem";

export type TableStatus = Schemas["TableStatus"];
export type CopyProgress = Schemas["CopyProgress"];
export type Verification = Schemas["Verification"];
export type TableComparison = Schemas["TableComparison"];
export type RowDifference = Schemas["RowDifference"];

/** Selects a page of tables. */
export interface TableQuery {
  readonly page: number;
  readonly limit: number;
  readonly search?: string;
  readonly diverged?: boolean;
}

/** The prefix of the keys of all queries about a workflow's tables. */
export const tablesKey = (id: string) => ["tables", id] as const;

/** One page of a workflow's tables, which stays on screen while the next one loads. */
export const tablesQuery = (id: string, query: TableQuery) =>
  queryOptions({
    queryKey: [...tablesKey(id), "page", query],
    queryFn: () => data(api.GET("/api/workflows/{id}/tables", { params: { path: { id }, query } })),
    placeholderData: keepPreviousData,
    refetchInterval: 2_000,
  });

/** Parses a verification, keeping every digit of the keys of the rows that differ (D13). */
function parseVerification(text: string): Verification {
  const verification = JSON.parse(text) as Verification;
  if (verification.tables.every(({ differences }) => differences.length === 0)) return verification;
  const item = (list: Json | undefined, index: number) => (Array.isArray(list) ? list[index] : undefined);
  const tables = member(parseExact(text), "tables");
  verification.tables.forEach(({ differences }, table) => {
    const exact = member(item(tables, table), "differences");
    differences.forEach(({ key }, row) => Object.assign(key, member(item(exact, row), "key")));
  });
  return verification;
}

/** A workflow's latest verification, or `null` if there has been none. */
export const verificationQuery = (id: string) =>
  queryOptions({
    queryKey: [...tablesKey(id), "verification"],
    queryFn: async (): Promise<Verification | null> => {
      try {
        const params = { path: { id } };
        const request = api.GET("/api/workflows/{id}/verification", { params, parseAs: "text" });
        return parseVerification(await data<string>(request));
      } catch (error) {
        if (error instanceof Problem && error.isMissing) return null;
        throw error;
      }
    },
    refetchInterval: (query) => (query.state.data?.state === "running" ? 1_000 : 10_000),
  });

const path = (id: string) => ({ params: { path: { id }, ...csrfHeader } });

/** Starts comparing the given tables with their copies, or all tables if the list is empty. */
export const startVerification = (id: string, tables: string[], repair: boolean) =>
  data(api.POST("/api/workflows/{id}/verification", { ...path(id), body: { tables, repair } }));

export const cancelVerification = (id: string) =>
  data(api.POST("/api/workflows/{id}/verification/cancel", path(id)));

/** Clears the divergence of tables that were repaired by other means. */
export const markRepaired = (id: string, tables: string[]) =>
  data(api.POST("/api/workflows/{id}/tables/mark-repaired", { ...path(id), body: { tables } }));
