import { useNavigate, useSearch } from "@tanstack/react-router";
import { useCallback } from "react";
import { Page } from "../../components/Page";
import { deadLetterText as strings } from "../../text/deadLetters";
import { AllWorkflowCauses } from "./AllWorkflowCauses";
import { Jobs } from "./Jobs";
import { WorkflowDeadLetters } from "./WorkflowDeadLetters";
import { DeadLetterDrawer } from "./DeadLetterDrawer";
import type { DeadLetterSearch } from "./search";
import { WorkflowSelect } from "./WorkflowSelect";

/** Updates the URL, which holds all of the page's state. */
export type UpdateSearch = (change: (before: DeadLetterSearch) => DeadLetterSearch) => void;

/** The dead-letter queue, by cause, by workflow and individually. */
export function DeadLettersPage() {
  const search = useSearch({ from: "/inside/dead-letters" });
  const navigate = useNavigate();
  const updateSearch = useCallback<UpdateSearch>(
    (search) => void navigate({ to: "/dead-letters", search }),
    [navigate],
  );
  const { workflow } = search;
  return (
    <Page title={strings.title} actions={<WorkflowSelect value={workflow} updateSearch={updateSearch} />}>
      <Jobs workflow={workflow} />
      {workflow === undefined ? (
        <AllWorkflowCauses />
      ) : (
        <>
          <WorkflowDeadLetters
            key={workflow}
            workflow={workflow}
            search={search}
            updateSearch={updateSearch}
          />
          <DeadLetterDrawer workflow={workflow} open={search.open} updateSearch={updateSearch} />
        </>
      )}
    </Page>
  );
}
