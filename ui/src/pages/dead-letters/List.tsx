import { Badge, Button, Group, Stack, Text, VisuallyHidden } from "@mantine/core";
import { useState } from "react";
import type { Action, DeadLetter, DeadLetterPage, LetterFilter } from "../../api/deadLetters";
import { without } from "../../app/address";
import { useNameOf, type NameOf } from "../../app/names";
import { count, grouped } from "../../format/numbers";
import { Empty } from "../../parts/Empty";
import { LinkAnchor } from "../../parts/LinkAnchor";
import { Said } from "../../parts/Said";
import { NONE, usePicked } from "../../parts/selection/picked";
import { boxes } from "../../parts/selection/Selecting";
import { StackTable, type Column } from "../../parts/StackTable";
import { Ago } from "../../parts/Time";
import { deadLetters as words } from "../../text/deadLetters";
import { text } from "../../text/en";
import { ActionBar } from "./ActionBar";
import { ChangeDialog } from "./ChangeDialog";
import type { Go } from "./DeadLettersPage";
import { PAGE } from "./Letters";
import { attemptsOf, failingSinceMs, nameOf, piece, silent } from "./letters";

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
export function List({ workflow, page, filter, ofOne, from, openTotal, total, go }: Props) {
  const calledOf = useNameOf();
  const [picked, pick] = usePicked(JSON.stringify(filter));
  const [asked, setAsked] = useState<Action>();
  const { rows, next } = piece(page, PAGE);
  const open = rows.filter((letter) => letter.state === "open").map(nameOf);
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
        {silent(page).length > 0 ? words.silent(silent(page).join(", ")) : undefined}
      </Empty>
    );
  return (
    <Stack gap="xs" component="section" aria-label={words.list}>
      <ActionBar picked={picked} here={open} openTotal={openTotal} pick={pick} ask={setAsked} />
      <StackTable
        label={words.list}
        rows={rows}
        columns={[
          boxes<DeadLetter>({ nameOf, picked, pick, isFixed: (letter) => letter.state !== "open" }),
          ...columns(workflow, ofOne, filter.closed === true, calledOf),
        ]}
        rowKey={nameOf}
      />
      <Group gap="xs">
        {from !== undefined && (
          <Button variant="default" size="xs" onClick={() => go((before) => without(before, "from"))}>
            {words.firstPage}
          </Button>
        )}
        {next !== undefined && (
          <Button variant="default" size="xs" onClick={() => go((before) => ({ ...before, from: next }))}>
            {words.next}
          </Button>
        )}
      </Group>
      {asked && (
        <ChangeDialog
          action={asked}
          workflow={workflow}
          filter={filter}
          picked={picked}
          number={picked.size === 0 ? openTotal : picked.size}
          onClose={() => setAsked(undefined)}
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
  const place: Column<DeadLetter>[] = [
    {
      key: "place",
      label: words.place,
      cell: ({ origin }) => words.origin(origin.at, calledOf(origin.at, origin.id)),
    },
    { key: "kind", label: words.kind, cell: (letter) => letter.kind || "–" },
  ];
  const state: Column<DeadLetter> = { key: "state", label: words.state, cell: (letter) => letter.state };
  return [
    {
      key: "what",
      label: ofOne ? words.messageId : words.reason,
      cell: (letter) => (
        <Group gap={6}>
          <LinkAnchor
            to="/dead-letters"
            search={(before) => ({ ...before, workflow, open: nameOf(letter) })}
            size="sm"
            lineClamp={2}
            style={{ overflowWrap: "anywhere" }}
          >
            <VisuallyHidden>{words.one(nameOf(letter))}: </VisuallyHidden>
            {ofOne ? letter.message_id : <Said>{letter.reason || words.one(nameOf(letter))}</Said>}
          </LinkAnchor>
          {letter.replay_of && (
            <Badge variant="outline" color="red" size="sm" tt="none" leftSection={<span aria-hidden>↻</span>}>
              {words.again}
            </Badge>
          )}
        </Group>
      ),
    },
    ...(ofOne ? [] : place),
    {
      key: "payload",
      label: words.payload,
      cell: ({ content }) => (
        <Text size="xs" ff="monospace" lineClamp={2} style={{ overflowWrap: "anywhere" }}>
          {content?.payload ?? "–"}
        </Text>
      ),
    },
    { key: "age", label: words.age, cell: (letter) => <Ago ms={failingSinceMs(letter)} /> },
    { key: "attempts", label: words.attempts, end: true, cell: (letter) => count(attemptsOf(letter)) },
    ...(withState ? [state] : []),
    { key: "name", label: words.name, cell: nameOf },
  ];
}
