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
  readonly act: (id: string) => Promise<Outcome>;
}

interface Props {
  kind: ResourceKind;
  bulkActions: readonly BulkAction[];
  /** The IDs on this page. */
  here: readonly string[];
  /** The number of matches across all pages. */
  total: number;
  narrow: ListFilter;
  picked: SelectedIds;
  pick: (picked: SelectedIds) => void;
}

/** A list's bulk action toolbar. */
export function BulkToolbar({ kind, bulkActions, here, total, narrow, picked, pick }: Props) {
  const [pendingAction, setPendingAction] = useState<BulkAction>();
  const isBusy = useBulkJobs((orders) => orders[kind]?.state === "running");
  const client = useQueryClient();
  const all = useMutation({
    mutationFn: () => matchingIds(kind, narrow),
    onSuccess: (ids) => pick(new Set(ids)),
  });
  const begin = async ({ verb, act }: Pick<BulkAction, "verb" | "act">) => {
    setPendingAction(undefined);
    pick(NONE);
    await runBulkJob(kind, verb, [...picked], act);
    for (const key of [kind, "workflow", "tags"]) await client.invalidateQueries({ queryKey: [key] });
  };
  const hasMore = here.every((id) => picked.has(id)) && picked.size < total;
  return (
    <>
      <SelectionBar
        picked={picked}
        here={here}
        pick={pick}
        more={
          hasMore && (
            <Button variant="subtle" size="compact-sm" loading={all.isPending} onClick={() => all.mutate()}>
              {text.all(total, Object.keys(narrow).length > 0)}
            </Button>
          )
        }
      >
        {picked.size > 0 &&
          bulkActions.map((bulkAction) => (
            <ActionButton
              key={bulkAction.verb.do}
              operation={bulkAction.operation}
              size="xs"
              loading={isBusy}
              {...(bulkAction.danger ? { variant: "light", color: "red" } : { variant: "default" })}
              onClick={() => setPendingAction(bulkAction)}
            >
              {bulkAction.verb.do}
            </ActionButton>
          ))}
        {picked.size > 0 && (
          <BulkTagButton
            kind={kind}
            count={picked.size}
            isBusy={isBusy}
            onBegin={(bulkAction) => void begin(bulkAction)}
          />
        )}
      </SelectionBar>
      {all.error && <ErrorAlert error={all.error} />}
      {pendingAction && (
        <Confirm
          title={text.title(pendingAction.verb, picked.size, kind)}
          submit={pendingAction.verb.do}
          danger={pendingAction.danger ?? false}
          onConfirm={() => void begin(pendingAction)}
          onClose={() => setPendingAction(undefined)}
        >
          <Text size="sm" fw={600} style={{ overflowWrap: "anywhere" }}>
            {text.names([...picked])}
          </Text>
          <Text size="sm">{pendingAction.effect}</Text>
        </Confirm>
      )}
    </>
  );
}
