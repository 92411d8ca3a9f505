import { Button } from "@mantine/core";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import type { ReactNode } from "react";
import { countQuery, type ResourceKind } from "../../api/lists";
import type { FilterSearch } from "../../forms/list-search";
import { Pages } from "../../forms/Listing";
import { grouped } from "../../format/numbers";
import { omit } from "../../format/omit";
import { text as base } from "../../text/en";
import { BulkToolbar, type BulkAction } from "../bulk/BulkToolbar";
import { BulkReport } from "../bulk/BulkReport";
import { Empty } from "../Empty";
import { Loaded } from "../Loaded";
import { useSelectedIds, type SelectedIds } from "../selection/selectedIds";
import { Filters } from "./Filters";

interface Props<Row> {
  kind: ResourceKind;
  search: FilterSearch;
  query: UseQueryResult<{ data: Row[]; total: number }>;
  /** The bulk actions. */
  bulkActions: readonly BulkAction[];
  rows: (rows: readonly Row[], picked: SelectedIds, pick: (picked: SelectedIds) => void) => ReactNode;
  /** The empty state when there are no items at all. */
  none: ReactNode;
  /** Content above the rows. */
  children?: ReactNode;
}

/** A searchable list with row selection and bulk actions. */
export function Listing<Row extends { id: string }>(props: Props<Row>) {
  const { kind, search, query, bulkActions, rows, none, children } = props;
  const navigate = useNavigate();
  const narrow = omit(search, "page");
  const isNarrow = Object.keys(narrow).length > 0;
  const { data: count } = useQuery({ ...countQuery(kind), enabled: isNarrow });
  const [picked, pick] = useSelectedIds(JSON.stringify(narrow));
  const go = (next: FilterSearch) => void navigate({ to: `/${kind}`, search: next, replace: true });
  return (
    <>
      <Filters kind={kind} search={search} go={go} />
      {children}
      <BulkReport kind={kind} />
      <Loaded query={query}>
        {({ data, total }) => {
          if (data.length > 0) {
            return (
              <>
                <BulkToolbar
                  kind={kind}
                  bulkActions={bulkActions}
                  here={data.map(({ id }) => id)}
                  total={total}
                  narrow={narrow}
                  picked={picked}
                  pick={pick}
                />
                {rows(data, picked, pick)}
                <Pages
                  total={total}
                  page={search.page}
                  onChange={(page) => go(page === undefined ? narrow : { ...narrow, page })}
                />
              </>
            );
          }
          if (!isNarrow && search.page === undefined) return none;
          return (
            <Empty
              title={base.state.noneMatches(grouped(count))}
              action={
                <Button variant="default" onClick={() => go({})}>
                  {base.state.clear}
                </Button>
              }
            />
          );
        }}
      </Loaded>
    </>
  );
}
