import { Button, Group, Stack, Text } from "@mantine/core";
import { useNavigate } from "@tanstack/react-router";
import type { TableStatus } from "../../../api/tables";
import { useNameOf } from "../../../app/names";
import { ActionButton } from "../../../components/Action";
import { ServerMessage } from "../../../components/ServerMessage";
import { Ago } from "../../../components/Time";
import { tablesText as text } from "../../../text/tables";
import type { TableSource } from "../snapshot/useTableSource";
import { problemsOf, type Remedy } from "./remedy";
import { OPERATIONS, type TableAction } from "./TableActionDialog";

/** What the rows of all tables share. */
export interface TableContext {
  readonly workflow: string;
  readonly source: TableSource;
  /** Whether the running workflow reported the tables. Otherwise changes and lag are unknown (D6). */
  readonly isLive: boolean;
  readonly onAction: (action: TableAction) => void;
}

type Props = TableContext & { table: TableStatus };

/** Each reason why a table needs attention, with the button that fixes it. */
export function TableProblems(props: Props) {
  const nameOf = useNameOf();
  return (
    <Stack gap="xs" data-problems={props.table.name}>
      {problemsOf(props.table).map(({ reason, advice, remedy, divergence }, index) => (
        <Group
          key={index}
          gap="xs"
          pl="sm"
          style={{ borderLeft: `3px solid var(--mantine-color-${remedy ? "red" : "blue"}-filled)` }}
        >
          <div style={{ flex: "1 1 240px", overflowWrap: "anywhere" }}>
            <Text size="sm">
              <ServerMessage>{reason}</ServerMessage>
            </Text>
            <Text size="xs" c="dimmed">
              <ServerMessage>{advice}</ServerMessage>{" "}
              {divergence && (
                <>
                  {text.reasons.found(divergence.sink && nameOf("sink", divergence.sink))}{" "}
                  <Ago ms={divergence.since_ms} />
                </>
              )}
            </Text>
          </div>
          {remedy && <RemedyButton {...props} remedy={remedy} />}
        </Group>
      ))}
    </Stack>
  );
}

function RemedyButton({ workflow, source, isLive, table, remedy, onAction }: Props & { remedy: Remedy }) {
  const navigate = useNavigate();
  if (remedy === "replay") {
    return (
      <Button size="xs" onClick={() => void navigate({ to: "/dead-letters", search: { workflow } })}>
        {text.deadLetters(table.dead_letters)}
      </Button>
    );
  }
  if (remedy === "editSource") {
    return (
      <Button size="xs" onClick={() => void navigate({ to: "/sources/$id", params: { id: source.id } })}>
        {text.reasons.openSource}
      </Button>
    );
  }
  if (!isLive && !source.isFile) return <Text size="sm">{text.reasons.notRunning}</Text>;

  const kind = source.isFile ? "markRepaired" : remedy;
  return (
    <ActionButton
      size="xs"
      operation={OPERATIONS[kind]}
      onClick={() => onAction({ kind, table: table.name })}
    >
      {text.actions[kind].label}
    </ActionButton>
  );
}
