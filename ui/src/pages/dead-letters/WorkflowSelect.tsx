import { Select } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { workflowsQuery } from "../../api/queries";
import { useNameOf } from "../../app/names";
import { deadLetterText as strings } from "../../text/deadLetters";
import type { UpdateSearch } from "./DeadLettersPage";

/** Maximum workflows offered. Type to find others. */
const OPTIONS_LIMIT = 50;

/** Filters the page by workflow, including workflows without dead letters. */
export function WorkflowSelect({
  value,
  updateSearch,
}: {
  value: string | undefined;
  updateSearch: UpdateSearch;
}) {
  const [searchText, setSearchText] = useState("");
  const [debounced] = useDebouncedValue(searchText.trim(), 200);
  const nameOf = useNameOf();
  const selectedName = value && nameOf("workflow", value);
  const search = debounced === "" || debounced === selectedName ? {} : { search: debounced };
  const { data: list } = useQuery(workflowsQuery({ limit: OPTIONS_LIMIT, ...search }));
  const ids = new Set(list?.data.map((workflow) => workflow.id));
  if (value !== undefined) ids.add(value);
  return (
    <Select
      aria-label={strings.workflow}
      placeholder={strings.allWorkflows}
      data={[...ids].map((id) => ({ value: id, label: nameOf("workflow", id) }))}
      // The server has already searched both names and IDs.
      filter={({ options }) => options}
      value={value ?? null}
      searchable
      clearable
      clearButtonProps={{ "aria-label": strings.allWorkflows }}
      nothingFoundMessage={strings.noMatch}
      onSearchChange={setSearchText}
      onChange={(workflow) => updateSearch(() => (workflow === null ? {} : { workflow }))}
    />
  );
}
