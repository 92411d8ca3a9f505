import { Select } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { workflowsQuery } from "../../api/queries";
import { deadLetters as strings } from "../../text/deadLetters";
import type { Go } from "./DeadLettersPage";

/** Maximum workflows offered. Type to find others. */
const OFFERED = 50;

/** Filters the page by workflow, including workflows without dead letters. */
export function WorkflowSelect({ chosen, go }: { chosen: string | undefined; go: Go }) {
  const [searchText, setSearchText] = useState("");
  const [debounced] = useDebouncedValue(searchText.trim(), 200);
  const search = debounced === "" || debounced === chosen ? {} : { search: debounced };
  const { data: list } = useQuery(workflowsQuery({ limit: OFFERED, ...search }));
  const ids = new Set(list?.data.map((workflow) => workflow.id));
  if (chosen !== undefined) ids.add(chosen);
  return (
    <Select
      aria-label={strings.workflow}
      placeholder={strings.allWorkflows}
      data={[...ids]}
      value={chosen ?? null}
      searchable
      clearable
      clearButtonProps={{ "aria-label": strings.allWorkflows }}
      nothingFoundMessage={strings.noMatch}
      onSearchChange={setSearchText}
      onChange={(workflow) => go(() => (workflow === null ? {} : { workflow }))}
    />
  );
}
