import { useSearch } from "@tanstack/react-router";
import { useMemo } from "react";
import type { Kind } from "../../api/lists";
import { readNarrowSearch, type NarrowSearch } from "../../forms/list-search";

/** The list's filters from the URL. They are parsed again, because the router keeps unknown keys. */
export function useNarrowSearch(kind: Kind): NarrowSearch {
  const search = useSearch({ from: `/inside/${kind}` });
  return useMemo(() => readNarrowSearch(kind, { ...search }), [kind, search]);
}
