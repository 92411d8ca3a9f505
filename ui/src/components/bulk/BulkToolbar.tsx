import { Button, Text } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { matchingIds, type ResourceKind, type ListFilter } from "../../api/lists";
import { bulkText as text, type Verb } from "../../text/bulk";
import { ActionButton } from "../Action";
import { Confirm } from "../Confirm";
import { ErrorAlert } from "../ErrorAlert";
import { NONE, type SelectedIds } from "../selection/selectedIds";
import { SelectionBar } from "../selection/SelectionBar";
import { runBulkJob, useBulkJobs } from "./job";
import type { Outcome } from "./outcome";
import { BulkTagButton } from "./BulkTagButton";

/** An action that can be applied to many rows. */
export interface BulkAction {
  readonly verb: Verb;
  readonly operation: string;
  /** Describes the effect. */
  readonly effect: string;
  /** Whether the action is destructive. */
  readonly danger?: boolean;
  readonly run: (id: string) => Promise<Outcome>;
}

interface Props {
  kind: ResourceKind;
  bulkActions: readonly BulkAction[];
  /** The IDs on this page. */
  pageIds: readonly string[];
  /** The number of matches across all pages. */
  total: number;
  filter: ListFilter;
  selected: SelectedIds;
  onSelect: (selected: SelectedIds) => void;
}

/** A list's bulk action toolbar. */
export function BulkToolbar({ kind, bulkActions, pageIds, total, filter, selected, onSelect }: Props) {
  const [pendingAction, setPendingAction] = useState<BulkAction>();
  const isBusy = useBulkJobs((jobs) => jobs[kind]?.state === "running");
  const client = useQueryClient();
  const selectAll = useMutation({
    mutationFn: () => matchingIds(kind, filter),
    onSuccess: (ids) => onSelect(new Set(ids)),
  });
  const start = async ({ verb, run }: Pick<BulkAction, "verb" | "run">) => {
    setPendingAction(undefined);
    onSelect(NONE);
    await runBulkJob(kind, verb, [...selected], run);
    for (const key of [kind, "workflow", "tags"]) await client.invalidateQueries({ queryKey: [key] });
  };
  const hasMore = pageIds.every((id) => selected.has(id)) && selected.size < total;
  return (
    <>
      <SelectionBar
        selected={selected}
        pageIds={pageIds}
        onSelect={onSelect}
        more={
          hasMore && (
            <Button
              variant="subtle"
              size="compact-sm"
              loading={selectAll.isPending}
              onClick={() => selectAll.mutate()}
            >
              {text.selectAll(total, Object.keys(filter).length > 0)}
            </Button>
          )
        }
      >
        {selected.size > 0 &&
          bulkActions.map((bulkAction) => (
            <ActionButton
              key={bulkAction.verb.label}
              operation={bulkAction.operation}
              size="xs"
              loading={isBusy}
              {...(bulkAction.danger ? { variant: "light", color: "red" } : { variant: "default" })}
              onClick={() => setPendingAction(bulkAction)}
            >
              {bulkAction.verb.label}
            </ActionButton>
          ))}
        {selected.size > 0 && (
          <BulkTagButton
            kind={kind}
            count={selected.size}
            isBusy={isBusy}
            onStart={(bulkAction) => void start(bulkAction)}
          />
        )}
      </SelectionBar>
      {selectAll.error && <ErrorAlert error={selectAll.error} />}
      {pendingAction && (
        <Confirm
          title={text.title(pendingAction.verb, selected.size, kind)}
          submit={pendingAction.verb.label}
          danger={pendingAction.danger ?? false}
          onConfirm={() => void start(pendingAction)}
          onClose={() => setPendingAction(undefined)}
        >
          <Text size="sm" fw={600} style={{ overflowWrap: "anywhere" }}>
            {text.names([...selected])}
          </Text>
          <Text size="sm">{pendingAction.effect}</Text>
        </Confirm>
      )}
    </>
  );
}
