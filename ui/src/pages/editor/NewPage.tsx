import { useQuery } from "@tanstack/react-query";
import { Navigate } from "@tanstack/react-router";
import { draftsQuery } from "../../api/drafts";
import { workflowsQuery } from "../../api/queries";
import { freeId } from "../../format/id";
import { Loaded } from "../../components/Loaded";
import { RequirePermission } from "../../components/RequirePermission";
import { editorText } from "../../text/editor";

/** Finds an unused ID and opens the editor for it. */
export function NewPage() {
  return (
    <RequirePermission operation="createWorkflow" role="Editor">
      <RedirectToNewDraft />
    </RequirePermission>
  );
}

function RedirectToNewDraft() {
  const name = editorText.defaultName;
  const drafts = useQuery({ ...draftsQuery, staleTime: 0 });
  const workflows = useQuery({ ...workflowsQuery({ search: name, limit: 200 }), staleTime: 0 });
  return (
    <Loaded query={drafts}>
      {(ownDrafts) => (
        <Loaded query={workflows}>
          {({ data }) => {
            const taken = [...ownDrafts.map((draft) => draft.workflow), ...data.map((item) => item.id)];
            return <Navigate to="/workflows/$id/edit" params={{ id: freeId(taken, name) }} replace />;
          }}
        </Loaded>
      )}
    </Loaded>
  );
}
