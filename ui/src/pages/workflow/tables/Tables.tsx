import { Alert, Checkbox, Group, Stack } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { tablesQuery } from "../../../api/tables";
import type { LoadedWorkflow } from "../../../api/workflows";
import { useLive } from "../../../app/live";
import { graphOf } from "../../../editor/graph";
import { PAGE_ROWS } from "../../../forms/list-search";
import { Pages, SearchBox } from "../../../forms/Listing";
import { Empty } from "../../../components/Empty";
import { Loaded } from "../../../components/Loaded";
import { tablesText as text } from "../../../text/tables";
import type { WorkflowSearch } from "../search";
import { useTableSource } from "../snapshot/useTableSource";
import { withDeadLetters } from "./state";
import { TableActionDialog, type TableAction } from "./TableActionDialog";
import { TableRows } from "./TableRows";
import { VerificationPanel } from "./VerificationPanel";

/** A workflow's tables, and the verification of their copies. */
export function Tables({ loaded, search }: { loaded: LoadedWorkflow; search: WorkflowSearch }) {
  const { id, active } = loaded.view;
  const status = useLive((live) => live.metricsByWorkflow[id]?.status) ?? loaded.view.status;
  const source = useTableSource(graphOf(loaded.document));
  const { table, diverged = false, page = 1 } = search;
  const navigate = useNavigate();
  const [action, setAction] = useState<TableAction>();
  const query = useQuery(
    tablesQuery(id, { page, limit: PAGE_ROWS, diverged, ...(table === undefined ? {} : { search: table }) }),
  );
  const show = (nextTable: string | undefined, nextDiverged: boolean, nextPage?: number) =>
    void navigate({
      to: "/workflows/$id",
      params: { id },
      search: {
        tab: "tables",
        ...(nextTable === undefined ? {} : { table: nextTable }),
        ...(nextDiverged ? { diverged: true } : {}),
        ...(nextPage === undefined ? {} : { page: nextPage }),
      },
      replace: true,
    });
  const isFiltered = table !== undefined || diverged || page > 1;
  return (
    <Stack gap="md">
      <Group gap="md">
        <SearchBox label={text.search} value={table} onChange={(next) => show(next, diverged)} />
        <Checkbox
          label={text.onlyDiverged(query.data?.diverged ?? 0)}
          checked={diverged}
          onChange={(event) => show(table, event.currentTarget.checked)}
        />
      </Group>
      <Loaded query={query}>
        {({ data, total, live }) => {
          if (total === 0 && !isFiltered) return <Empty title={text.emptyTitle}>{text.emptyHint}</Empty>;
          if (total === 0) return <Empty title={text.noMatches} />;
          const tables =
            source.isFile && status?.dead_letters
              ? data.map((row) => withDeadLetters(row, status.dead_letters ?? 0, status.at_ms))
              : data;
          return (
            <>
              {!live && active && !source.isFile && status?.state !== "completed" && (
                <Alert color="gray">{text.stored}</Alert>
              )}
              <TableRows workflow={id} source={source} tables={tables} isLive={live} onAction={setAction} />
              <Pages total={total} page={page} onChange={(next) => show(table, diverged, next)} />
            </>
          );
        }}
      </Loaded>
      {!source.isFile && (source.takesSnapshots || status?.source?.tables != null) && (
        <VerificationPanel loaded={loaded} onAction={setAction} />
      )}
      {action && <TableActionDialog workflow={id} action={action} onClose={() => setAction(undefined)} />}
    </Stack>
  );
}
