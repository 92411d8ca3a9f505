import { useNavigate, useSearch } from "@tanstack/react-router";
import { useCallback } from "react";
import { Page } from "../../parts/Page";
import { deadLetters as words } from "../../text/deadLetters";
import { Everywhere } from "./Everywhere";
import { Jobs } from "./Jobs";
import { Letters } from "./Letters";
import { OpenLetter } from "./OpenLetter";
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
    <Page title={words.title} actions={<WorkflowSelect chosen={workflow} go={go} />}>
      <Jobs workflow={workflow} />
      {workflow === undefined ? (
        <Everywhere />
      ) : (
        <>
          <Letters key={workflow} workflow={workflow} search={search} go={go} />
          <OpenLetter workflow={workflow} open={search.open} go={go} />
        </>
      )}
    </Page>
  );
}
