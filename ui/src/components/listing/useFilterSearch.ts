import { useSearch } from "@tanstack/react-router";
import { useMemo } from "react";
import type { ResourceKind } from "../../api/lists";
import { readFilterSearch, type FilterSearch } from "../../forms/list-search";

/** The list's filters from the URL. They are parsed again, because the router keeps unknown keys. */
export function useFilterSearch(kind: ResourceKind): FilterSearch {
  const search = useSearch({ from: `/inside/${kind}` });
  return useMemo(() => readFilterSearch(kind, { ...search }), [kind, search]);
}
