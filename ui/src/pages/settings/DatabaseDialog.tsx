import { Alert, NativeSelect, Stack, Text, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { pendingDatabaseQuery, saveDatabase, testDatabase, type DatabaseChange } from "../../api/settings";
import { ErrorAlert } from "../../components/ErrorAlert";
import { FormDialog } from "../../components/FormDialog";
import { ServerMessage } from "../../components/ServerMessage";
import { text } from "../../text/en";
import { settingsText } from "../../text/settings";

const strings = settingsText.database;
const TYPES = Object.entries(strings.types).map(([value, label]) => ({ value, label }));

/** Other names that the node accepts for a type. */
const ALIASES: Readonly<Record<string, string>> = { postgresql: "postgres", mariadb: "mysql" };

/** Says what happens to the existing state, and when. */
export function ChangeNotice({ title, change }: { title: string; change: DatabaseChange }) {
  return (
    <Alert role="status" color={change.warnings.length > 0 ? "yellow" : "blue"} title={title}>
      <Stack gap="xs">
        {[change.message, ...change.warnings].map((line) => (
          <Text key={line} size="sm">
            <ServerMessage>{line}</ServerMessage>
          </Text>
        ))}
      </Stack>
    </Alert>
  );
}

/** Changes the database configuration. Only settings that have passed the connection test can be saved. */
export function DatabaseDialog({
  initial,
  onClose,
}: {
  initial: { type: string; conn: string };
  onClose: () => void;
}) {
  const client = useQueryClient();
  const [draft, setDraft] = useState({ type: ALIASES[initial.type] ?? initial.type, conn: initial.conn });
  const test = useMutation({ mutationFn: () => testDatabase(draft) });
  const save = useMutation({
    mutationFn: () => saveDatabase(draft),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: pendingDatabaseQuery.queryKey });
      notifications.show({ message: strings.saved, color: "teal" });
      onClose();
    },
  });
  const edit = (next: typeof draft) => {
    setDraft(next);
    test.reset();
    save.reset();
  };
  const error = save.error ?? test.error;
  return (
    <FormDialog
      title={strings.change}
      size="lg"
      submit={test.data ? text.action.save : strings.test}
      pending={test.isPending || save.isPending}
      onSubmit={() => (test.data ? save.mutate() : test.mutate())}
      onClose={onClose}
    >
      <Text size="sm">{strings.intro}</Text>
      <NativeSelect
        label={strings.type}
        data={TYPES}
        data-autofocus
        value={draft.type}
        onChange={(event) => edit({ type: event.currentTarget.value, conn: "" })}
      />
      {draft.type !== "raft" && (
        <TextInput
          label={strings.conn}
          description={draft.type === "sqlite" ? strings.pathHint : strings.passwordHint}
          placeholder={strings.examples[draft.type]}
          autoComplete="off"
          spellCheck={false}
          value={draft.conn}
          onChange={(event) => edit({ ...draft, conn: event.currentTarget.value })}
        />
      )}
      {test.data && <ChangeNotice title={strings.tested} change={test.data} />}
      {error && <ErrorAlert error={error} />}
    </FormDialog>
  );
}
