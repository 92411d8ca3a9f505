import { Group, Stack, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { causesQuery, deadLettersQuery } from "../../api/deadLetters";
import { ErrorAlert } from "../../components/ErrorAlert";
import { LinkAnchor } from "../../components/LinkAnchor";
import { Loaded } from "../../components/Loaded";
import { deadLetterText as strings } from "../../text/deadLetters";
import { Causes } from "./Causes";
import type { UpdateSearch } from "./DeadLettersPage";
import { FilterBar } from "./FilterBar";
import { DeadLetterList } from "./DeadLetterList";
import { matchesFilter, unresponsiveNodes } from "./letters";
import { NoDeadLetters, UnresponsiveNodes } from "./NoDeadLetters";
import { filterOf, type DeadLetterSearch } from "./search";

/** Rows per node on each page. */
export const PAGE = 50;

/** A workflow's dead letters: causes, then the list. */
export function WorkflowDeadLetters({
  workflow,
  search,
  updateSearch,
}: {
  workflow: string;
  search: DeadLetterSearch;
  updateSearch: UpdateSearch;
}) {
  const filter = filterOf(search);
  const causes = useQuery(causesQuery(workflow));
  const from = search.from === undefined ? {} : { from: search.from };
  const list = useQuery(deadLettersQuery(workflow, filter, { limit: PAGE, ...from }));
  // If the list includes closed dead letters, its total is not the actionable count.
  const open = useQuery({
    ...deadLettersQuery(workflow, { ...filter, closed: false }, { limit: 1 }),
    enabled: filter.closed === true,
  });
  const openTotal = (filter.closed === true ? open : list).data?.total;
  const unresponsive = causes.data ? unresponsiveNodes(causes.data) : [];
  const all = causes.data?.groups ?? [];
  const selected = all.filter((cause) => matchesFilter(cause, filter));
  const shown = selected.length > 0 ? selected : all;
  // Do not repeat the cause that is shown above the list.
  const isSingleCause = selected.length === 1 || all.length === 1;
  const isFiltered = Object.keys(filter).length > 0;
  return (
    <Stack gap="md">
      <UnresponsiveNodes nodes={unresponsive} />
      {causes.error && <ErrorAlert error={causes.error} retry={() => void causes.refetch()} />}
      {all.length > 0 && (
        <Stack gap="xs">
          <Group gap="sm" align="baseline">
            <Title order={2}>{isSingleCause ? strings.cause : strings.causes}</Title>
            {shown.length < all.length && (
              <LinkAnchor to="/dead-letters" search={{ workflow }} size="sm">
                {strings.allCauses(all.length)}
              </LinkAnchor>
            )}
          </Group>
          <Causes causes={shown} isSelected={isSingleCause} />
        </Stack>
      )}
      {causes.data?.total === 0 && !isFiltered ? (
        <NoDeadLetters isComplete={unresponsive.length === 0} />
      ) : (
        <>
          <FilterBar
            causes={causes.data}
            filter={filter}
            total={list.data?.total}
            updateSearch={updateSearch}
          />
          <Loaded query={list}>
            {(page) => (
              <DeadLetterList
                workflow={workflow}
                page={page}
                filter={filter}
                isSingleCause={isSingleCause}
                from={search.from}
                openTotal={openTotal}
                total={causes.data?.total}
                updateSearch={updateSearch}
              />
            )}
          </Loaded>
        </>
      )}
    </Stack>
  );
}
