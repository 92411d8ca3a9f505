import { stringParam } from "../app/searchParams";
import type { ResourceKind, ListFilter } from "../api/lists";

/** Rows per page. */
export const PAGE_ROWS = 50;

/** A list's page and search text, stored in the URL. */
export interface ListSearch {
  page?: number;
  search?: string;
}

/** The URL state of a list that also has filters. */
export interface FilterSearch extends ListFilter {
  readonly page?: number;
}

/** Parses the page and search text from the URL, ignoring invalid values. */
export function readListSearch(search: Record<string, unknown>): ListSearch {
  const page = Number(search["page"]);
  return { ...(Number.isInteger(page) && page > 1 ? { page } : {}), ...stringParam(search, "search") };
}

/** Parses the filters that apply to this resource type. */
export function readFilterSearch(kind: ResourceKind, search: Record<string, unknown>): FilterSearch {
  const { favourite, active } = search;
  return {
    ...readListSearch(search),
    ...stringParam(search, "tag"),
    ...(favourite === true ? { favourite } : {}),
    ...(kind === "workflows" ? (typeof active === "boolean" ? { active } : {}) : stringParam(search, "type")),
  };
}

/** Converts URL state to an API query. */
export const pageOf = ({ page = 1, ...filter }: FilterSearch) => ({ page, limit: PAGE_ROWS, ...filter });
