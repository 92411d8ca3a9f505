import { Button, Group, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { createConnection, createNamed, OPERATIONS, type Connector, type Side } from "../../api/connections";
import { useCan } from "../../app/session";
import { useDraft } from "../../forms/drafts";
import { newIdOf } from "../../format/connection";
import { member, type JsonObject } from "../../format/exact";
import { ServerMessage } from "../../components/ServerMessage";
import { connectionText as text } from "../../text/connections";
import { ConnectionForm } from "./ConnectionForm";
import { SavedForm, SaveAndTest, useConnectionTest } from "./SaveAndTest";

/** Creates a source or sink of one type, with an optional connection test. */
export function NewConnection({
  side,
  connector,
  onOther,
  onMade,
}: {
  side: Side;
  connector: Connector;
  onOther: () => void;
  onMade: (id: string) => void;
}) {
  const can = useCan();
  const client = useQueryClient();
  const empty: JsonObject = { type: connector.type, config: {} };
  const [draft, setDraft] = useDraft<JsonObject>(`${side}/-new/${connector.type}`);
  const value = draft?.value ?? empty;
  const save = useMutation({
    mutationFn: () =>
      member(value, "id") === undefined
        ? createNamed(side, value, newIdOf(value))
        : createConnection(side, value),
    onSuccess: async (created) => {
      setDraft(undefined);
      await client.invalidateQueries({ queryKey: [side] });
      notifications.show({ message: `${text.made}: ${created.id}` });
      onMade(created.id);
    },
  });
  const trying = useConnectionTest(side, value, save);
  return (
    <SavedForm trying={trying} saves="create" onSave={() => save.mutate()}>
      <Group gap="xs">
        <Text fw={600}>{connector.title}</Text>
        <Text size="sm" c="dimmed">
          <ServerMessage>{connector.summary}</ServerMessage>
        </Text>
        <Button size="compact-sm" variant="subtle" onClick={onOther}>
          {text.otherKind}
        </Button>
      </Group>
      <ConnectionForm
        side={side}
        connector={connector}
        value={value}
        onChange={(next) => setDraft({ value: next, base: empty, etag: "" })}
        problems={trying.problems}
        readOnly={!can(OPERATIONS[side].create)}
        fresh
      />
      <SaveAndTest trying={trying} saves="create" />
    </SavedForm>
  );
}
