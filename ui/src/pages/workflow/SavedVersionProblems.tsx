import { useQuery } from "@tanstack/react-query";
import { findingsQuery, type LoadedWorkflow } from "../../api/workflows";
import { focusField } from "../../forms/focus";
import { Problems } from "../../forms/Problems";
import { workflowText } from "../../text/workflows";

/** Validation results for the saved version. */
export function SavedVersionProblems({ loaded: { view, etag } }: { loaded: LoadedWorkflow }) {
  const { data } = useQuery(findingsQuery(view.id, etag));
  return data ? (
    <Problems title={workflowText.text.validation} problems={data.problems} onNavigate={focusField} />
  ) : null;
}
