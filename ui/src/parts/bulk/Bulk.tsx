import { Button, Text } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { matchingIds, type Kind, type Narrow } from "../../api/lists";
import { bulkText as text, type Verb } from "../../text/bulk";
import { ActionButton } from "../Action";
import { Confirm } from "../Confirm";
import { Failure } from "../Failure";
import { NONE, type Picked } from "../selection/picked";
import { Selecting } from "../selection/Selecting";
import { carryOut, useOrders } from "./order";
import type { Outcome } from "./outcome";
import { TagMany } from "./TagMany";

/** An action that can be applied to many rows. */
export interface Deed {
  readonly verb: Verb;
  readonly operation: string;
  /** Describes the effect. */
  readonly effect: string;
  /** Whether the action is destructive. */
  readonly danger?: boolean;
  readonly act: (id: string) => Promise<Outcome>;
}

interface Props {
  kind: Kind;
  deeds: readonly Deed[];
  /** The IDs on this page. */
  here: readonly string[];
  /** The number of matches across all pages. */
  total: number;
  narrow: Narrow;
  picked: Picked;
  pick: (picked: Picked) => void;
}

/** A list's bulk action toolbar. */
export function Bulk({ kind, deeds, here, total, narrow, picked, pick }: Props) {
  const [asked, setAsked] = useState<Deed>();
  const isBusy = useOrders((orders) => orders[kind]?.state === "running");
  const client = useQueryClient();
  const all = useMutation({
    mutationFn: () => matchingIds(kind, narrow),
    onSuccess: (ids) => pick(new Set(ids)),
  });
  const begin = async ({ verb, act }: Pick<Deed, "verb" | "act">) => {
    setAsked(undefined);
    pick(NONE);
    await carryOut(kind, verb, [...picked], act);
    for (const key of [kind, "workflow", "tags"]) await client.invalidateQueries({ queryKey: [key] });
  };
  const hasMore = here.every((id) => picked.has(id)) && picked.size < total;
  return (
    <>
      <Selecting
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
          deeds.map((deed) => (
            <ActionButton
              key={deed.verb.do}
              operation={deed.operation}
              size="xs"
              loading={isBusy}
              {...(deed.danger ? { variant: "light", color: "red" } : { variant: "default" })}
              onClick={() => setAsked(deed)}
            >
              {deed.verb.do}
            </ActionButton>
          ))}
        {picked.size > 0 && (
          <TagMany kind={kind} count={picked.size} isBusy={isBusy} onBegin={(deed) => void begin(deed)} />
        )}
      </Selecting>
      {all.error && <Failure error={all.error} />}
      {asked && (
        <Confirm
          title={text.title(asked.verb, picked.size, kind)}
          submit={asked.verb.do}
          danger={asked.danger ?? false}
          onConfirm={() => void begin(asked)}
          onClose={() => setAsked(undefined)}
        >
          <Text size="sm" fw={600} style={{ overflowWrap: "anywhere" }}>
            {text.names([...picked])}
          </Text>
          <Text size="sm">{asked.effect}</Text>
        </Confirm>
      )}
    </>
  );
}
