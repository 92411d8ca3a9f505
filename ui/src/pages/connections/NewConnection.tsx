import { Button, Group, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import {
  createConnection,
  createWithFreeId,
  OPERATIONS,
  type Connector,
  type Side,
} from "../../api/connections";
import { useCan } from "../../app/session";
import { useDraft } from "../../forms/drafts";
import { newIdOf } from "../../format/connection";
import { member, type JsonObject } from "../../format/exact";
import { ServerMessage } from "../../components/ServerMessage";
import { connectionText as text } from "../../text/connections";
import { ConnectionForm } from "./ConnectionForm";
import { SubmitForm, SaveAndTest, useConnectionTest } from "./SaveAndTest";

/** Creates a source or sink of one type, with an optional connection test. */
export function NewConnection({
  side,
  connector,
  onChangeConnector,
  onCreated,
}: {
  side: Side;
  connector: Connector;
  onChangeConnector: () => void;
  onCreated: (id: string) => void;
}) {
  const can = useCan();
  const client = useQueryClient();
  const empty: JsonObject = { type: connector.type, config: {} };
  const [draft, setDraft] = useDraft<JsonObject>(`${side}/-new/${connector.type}`);
  const value = draft?.value ?? empty;
  const save = useMutation({
    mutationFn: () =>
      member(value, "id") === undefined
        ? createWithFreeId(side, value, newIdOf(value))
        : createConnection(side, value),
    onSuccess: async (created) => {
      setDraft(undefined);
      await client.invalidateQueries({ queryKey: [side] });
      notifications.show({ message: `${text.created}: ${created.id}` });
      onCreated(created.id);
    },
  });
  const form = useConnectionTest(side, value, save);
  return (
    <SubmitForm form={form} operation="create" onSave={() => save.mutate()}>
      <Group gap="xs">
        <Text fw={600}>{connector.title}</Text>
        <Text size="sm" c="dimmed">
          <ServerMessage>{connector.summary}</ServerMessage>
        </Text>
        <Button size="compact-sm" variant="subtle" onClick={onChangeConnector}>
          {text.changeConnector}
        </Button>
      </Group>
      <ConnectionForm
        side={side}
        connector={connector}
        value={value}
        onChange={(next) => setDraft({ value: next, base: empty, etag: "" })}
        problems={form.problems}
        readOnly={!can(OPERATIONS[side].create)}
        isNew
      />
      <SaveAndTest form={form} operation="create" />
    </SubmitForm>
  );
}
