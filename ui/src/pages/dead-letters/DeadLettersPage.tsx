import { useNavigate, useSearch } from "@tanstack/react-router";
import { useCallback } from "react";
import { Page } from "../../components/Page";
import { deadLetters as strings } from "../../text/deadLetters";
import { AllWorkflowCauses } from "./AllWorkflowCauses";
import { Jobs } from "./Jobs";
import { WorkflowDeadLetters } from "./WorkflowDeadLetters";
import { DeadLetterDrawer } from "./DeadLetterDrawer";
import type { LetterSearch } from "./search";
import { WorkflowSelect } from "./WorkflowSelect";

/** Updates the URL, which holds all of the page's state. */
export type Go = (change: (before: LetterSearch) => LetterSearch) => void;

/** The dead-letter queue, by cause, by workflow and individually. */
export function DeadLettersPage() {
  const search = useSearch({ from: "/inside/dead-letters" });
  const navigate = useNavigate();
  const go = useCallback<Go>((search) => void navigate({ to: "/dead-letters", search }), [navigate]);
  const { workflow } = search;
  return (
    <Page title={strings.title} actions={<WorkflowSelect chosen={workflow} go={go} />}>
      <Jobs workflow={workflow} />
      {workflow === undefined ? (
        <AllWorkflowCauses />
      ) : (
        <>
          <WorkflowDeadLetters key={workflow} workflow={workflow} search={search} go={go} />
          <DeadLetterDrawer workflow={workflow} open={search.open} go={go} />
        </>
      )}
    </Page>
  );
}
