import { Badge, Button, Group, Stack, Text, VisuallyHidden } from "@mantine/core";
import { useState } from "react";
import type { Action, DeadLetter, DeadLetterPage, DeadLetterFilter } from "../../api/deadLetters";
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
import { deadLetterText as strings } from "../../text/deadLetters";
import { text } from "../../text/en";
import { ActionBar } from "./ActionBar";
import { LazyBulkActionDialog } from "./LazyBulkActionDialog";
import type { UpdateSearch } from "./DeadLettersPage";
import { PAGE } from "./WorkflowDeadLetters";
import { attemptsOf, failingSinceMs, deadLetterId, mergePage, unresponsiveNodes } from "./letters";

interface Props {
  workflow: string;
  page: DeadLetterPage;
  filter: DeadLetterFilter;
  /** Whether all rows share the cause shown above. */
  isSingleCause: boolean;
  from: number | undefined;
  /** The number of open dead letters that match the filter. Only these are actionable. */
  openTotal: number | undefined;
  /** The number of open dead letters, ignoring the filter. */
  total: number | undefined;
  updateSearch: UpdateSearch;
}

/** The list of dead letters, with actions. */
export function DeadLetterList({
  workflow,
  page,
  filter,
  isSingleCause,
  from,
  openTotal,
  total,
  updateSearch,
}: Props) {
  const displayName = useNameOf();
  const [selected, onSelect] = useSelectedIds(JSON.stringify(filter));
  const [pendingAction, setPendingAction] = useState<Action>();
  const { rows, next } = mergePage(page, PAGE);
  const open = rows.filter((deadLetter) => deadLetter.state === "open").map(deadLetterId);
  if (rows.length === 0 && from === undefined)
    return (
      <Empty
        title={text.state.noMatches(grouped(total))}
        action={
          <Button variant="default" onClick={() => updateSearch(() => ({ workflow }))}>
            {text.state.clear}
          </Button>
        }
      >
        {unresponsiveNodes(page).length > 0
          ? strings.unresponsive(unresponsiveNodes(page).join(", "))
          : undefined}
      </Empty>
    );
  return (
    <Stack gap="xs" component="section" aria-label={strings.list}>
      <ActionBar
        selected={selected}
        pageIds={open}
        openTotal={openTotal}
        onSelect={onSelect}
        onAction={setPendingAction}
      />
      <StackTable
        label={strings.list}
        rows={rows}
        columns={[
          checkboxColumn<DeadLetter>({
            idOf: deadLetterId,
            selected,
            onSelect,
            isDisabled: (deadLetter) => deadLetter.state !== "open",
          }),
          ...columns(workflow, isSingleCause, filter.closed === true, displayName),
        ]}
        rowKey={deadLetterId}
      />
      <Group gap="xs">
        {from !== undefined && (
          <Button
            variant="default"
            size="xs"
            onClick={() => updateSearch((before) => without(before, "from"))}
          >
            {strings.firstPage}
          </Button>
        )}
        {next !== undefined && (
          <Button
            variant="default"
            size="xs"
            onClick={() => updateSearch((before) => ({ ...before, from: next }))}
          >
            {strings.next}
          </Button>
        )}
      </Group>
      {pendingAction && (
        <LazyBulkActionDialog
          action={pendingAction}
          workflow={workflow}
          filter={filter}
          selected={selected}
          count={selected.size === 0 ? openTotal : selected.size}
          onClose={() => setPendingAction(undefined)}
          onStarted={() => onSelect(NONE)}
        />
      )}
    </Stack>
  );
}

function columns(
  workflow: string,
  isSingleCause: boolean,
  withState: boolean,
  displayName: NameOf,
): Column<DeadLetter>[] {
  const originColumns: Column<DeadLetter>[] = [
    {
      key: "place",
      label: strings.failedAt,
      cell: ({ origin }) => strings.origin(origin.at, displayName(origin.at, origin.id)),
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
      label: isSingleCause ? strings.messageId : strings.reason,
      cell: (deadLetter) => (
        <Group gap={6}>
          <LinkAnchor
            to="/dead-letters"
            search={(before) => ({ ...before, workflow, open: deadLetterId(deadLetter) })}
            size="sm"
            lineClamp={2}
            style={{ overflowWrap: "anywhere" }}
          >
            <VisuallyHidden>{strings.itemTitle(deadLetterId(deadLetter))}: </VisuallyHidden>
            {isSingleCause ? (
              deadLetter.message_id
            ) : (
              <ServerMessage>
                {deadLetter.reason || strings.itemTitle(deadLetterId(deadLetter))}
              </ServerMessage>
            )}
          </LinkAnchor>
          {deadLetter.replay_of && (
            <Badge variant="outline" color="red" size="sm" tt="none" leftSection={<span aria-hidden>↻</span>}>
              {strings.failedAgain}
            </Badge>
          )}
        </Group>
      ),
    },
    ...(isSingleCause ? [] : originColumns),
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
      alignEnd: true,
      cell: (deadLetter) => count(attemptsOf(deadLetter)),
    },
    ...(withState ? [state] : []),
    { key: "name", label: strings.name, cell: deadLetterId },
  ];
}
