import { Badge, Button, Group, Stack, Text, VisuallyHidden } from "@mantine/core";
import { useState } from "react";
import type { Action, DeadLetter, DeadLetterPage, LetterFilter } from "../../api/deadLetters";
import { without } from "../../app/searchParams";
import { useNameOf, type NameOf } from "../../app/names";
import { count, grouped } from "../../format/numbers";
import { Empty } from "../../components/Empty";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import { NONE, useSelectedIds } from "../../components/selection/selectedIds";
import { checkboxColumn } from "../../components/selection/SelectionBar";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { deadLetters as strings } from "../../text/deadLetters";
import { text } from "../../text/en";
import { ActionBar } from "./ActionBar";
import { BulkActionDialog } from "./BulkActionDialog";
import type { Go } from "./DeadLettersPage";
import { PAGE } from "./WorkflowDeadLetters";
import { attemptsOf, failingSinceMs, nameOf, mergePage, unresponsiveNodes } from "./letters";

interface Props {
  workflow: string;
  page: DeadLetterPage;
  filter: LetterFilter;
  /** Whether all rows share the cause shown above. */
  ofOne: boolean;
  from: number | undefined;
  /** The number of open dead letters that match the filter. Only these are actionable. */
  openTotal: number | undefined;
  /** The number of open dead letters, ignoring the filter. */
  total: number | undefined;
  go: Go;
}

/** The list of dead letters, with actions. */
export function DeadLetterList({ workflow, page, filter, ofOne, from, openTotal, total, go }: Props) {
  const calledOf = useNameOf();
  const [picked, pick] = useSelectedIds(JSON.stringify(filter));
  const [pendingAction, setPendingAction] = useState<Action>();
  const { rows, next } = mergePage(page, PAGE);
  const open = rows.filter((deadLetter) => deadLetter.state === "open").map(nameOf);
  if (rows.length === 0 && from === undefined)
    return (
      <Empty
        title={text.state.noneMatches(grouped(total))}
        action={
          <Button variant="default" onClick={() => go(() => ({ workflow }))}>
            {text.state.clear}
          </Button>
        }
      >
        {unresponsiveNodes(page).length > 0 ? strings.silent(unresponsiveNodes(page).join(", ")) : undefined}
      </Empty>
    );
  return (
    <Stack gap="xs" component="section" aria-label={strings.list}>
      <ActionBar picked={picked} here={open} openTotal={openTotal} pick={pick} ask={setPendingAction} />
      <StackTable
        label={strings.list}
        rows={rows}
        columns={[
          checkboxColumn<DeadLetter>({
            nameOf,
            picked,
            pick,
            isFixed: (deadLetter) => deadLetter.state !== "open",
          }),
          ...columns(workflow, ofOne, filter.closed === true, calledOf),
        ]}
        rowKey={nameOf}
      />
      <Group gap="xs">
        {from !== undefined && (
          <Button variant="default" size="xs" onClick={() => go((before) => without(before, "from"))}>
            {strings.firstPage}
          </Button>
        )}
        {next !== undefined && (
          <Button variant="default" size="xs" onClick={() => go((before) => ({ ...before, from: next }))}>
            {strings.next}
          </Button>
        )}
      </Group>
      {pendingAction && (
        <BulkActionDialog
          action={pendingAction}
          workflow={workflow}
          filter={filter}
          picked={picked}
          number={picked.size === 0 ? openTotal : picked.size}
          onClose={() => setPendingAction(undefined)}
          onStarted={() => pick(NONE)}
        />
      )}
    </Stack>
  );
}

function columns(
  workflow: string,
  ofOne: boolean,
  withState: boolean,
  calledOf: NameOf,
): Column<DeadLetter>[] {
  const originColumns: Column<DeadLetter>[] = [
    {
      key: "place",
      label: strings.place,
      cell: ({ origin }) => strings.origin(origin.at, calledOf(origin.at, origin.id)),
    },
    { key: "kind", label: strings.kind, cell: (deadLetter) => deadLetter.kind || "–" },
  ];
  const state: Column<DeadLetter> = {
    key: "state",
    label: strings.state,
    cell: (deadLetter) => deadLetter.state,
  };
  return [
    {
      key: "what",
      label: ofOne ? strings.messageId : strings.reason,
      cell: (deadLetter) => (
        <Group gap={6}>
          <LinkAnchor
            to="/dead-letters"
            search={(before) => ({ ...before, workflow, open: nameOf(deadLetter) })}
            size="sm"
            lineClamp={2}
            style={{ overflowWrap: "anywhere" }}
          >
            <VisuallyHidden>{strings.one(nameOf(deadLetter))}: </VisuallyHidden>
            {ofOne ? (
              deadLetter.message_id
            ) : (
              <ServerMessage>{deadLetter.reason || strings.one(nameOf(deadLetter))}</ServerMessage>
            )}
          </LinkAnchor>
          {deadLetter.replay_of && (
            <Badge variant="outline" color="red" size="sm" tt="none" leftSection={<span aria-hidden>↻</span>}>
              {strings.again}
            </Badge>
          )}
        </Group>
      ),
    },
    ...(ofOne ? [] : originColumns),
    {
      key: "payload",
      label: strings.payload,
      cell: ({ content }) => (
        <Text size="xs" ff="monospace" lineClamp={2} style={{ overflowWrap: "anywhere" }}>
          {content?.payload ?? "–"}
        </Text>
      ),
    },
    { key: "age", label: strings.age, cell: (deadLetter) => <Ago ms={failingSinceMs(deadLetter)} /> },
    {
      key: "attempts",
      label: strings.attempts,
      end: true,
      cell: (deadLetter) => count(attemptsOf(deadLetter)),
    },
    ...(withState ? [state] : []),
    { key: "name", label: strings.name, cell: nameOf },
  ];
}
