import { useNavigate } from "@tanstack/react-router";
import { useMemo } from "react";
import type { WorkflowSearch } from "./search";

/** Navigation within a workflow's page, whose state is in the URL. */
export function useWorkflowNavigation(id: string) {
  const navigate = useNavigate({ from: "/workflows/$id" });
  return useMemo(() => {
    const updateSearch = (search: (before: WorkflowSearch) => WorkflowSearch, replace: boolean) =>
      void navigate({ params: { id }, search, replace, resetScroll: false });
    return {
      /** Opens or closes the side panel, adding a history entry. */
      open: (element: Pick<WorkflowSearch, "node" | "edge">) =>
        updateSearch(({ view }) => ({ ...(view ? { view } : {}), ...element }), false),
      /** Changes how the current content is shown. */
      change: (search: (before: WorkflowSearch) => WorkflowSearch) => updateSearch(search, true),
    };
  }, [navigate, id]);
}
