import { Button, Group, Text } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { pendingDatabaseQuery, saveDatabase } from "../../api/settings";
import { Facts } from "../../components/Facts";
import { ErrorAlert } from "../../components/ErrorAlert";
import { settingsText } from "../../text/settings";
import { ChangeNotice, DatabaseDialog } from "./DatabaseDialog";

const strings = settingsText.database;

/** The metadata store in use, and a saved change that waits for a restart. */
export function Database({ current }: { current: { type: string; conn: string } }) {
  const client = useQueryClient();
  const pending = useQuery(pendingDatabaseQuery).data?.pending;
  const [editing, setEditing] = useState(false);
  // Saving the settings in use cancels a pending change.
  const cancel = useMutation({
    mutationFn: () => saveDatabase(current),
    onSuccess: () => client.invalidateQueries({ queryKey: pendingDatabaseQuery.queryKey }),
  });
  return (
    <>
      <Facts
        facts={[
          [strings.type, current.type],
          [strings.conn, current.conn || strings.none],
        ]}
      />
      <Text size="sm" c="dimmed">
        {strings.hint}
      </Text>
      {pending && <ChangeNotice title={strings.pending(pending.type, pending.conn)} change={pending} />}
      {cancel.error && <ErrorAlert error={cancel.error} />}
      <Group gap="xs">
        <Button variant="default" onClick={() => setEditing(true)}>
          {strings.change}
        </Button>
        {pending && (
          <Button variant="subtle" loading={cancel.isPending} onClick={() => cancel.mutate()}>
            {strings.cancel}
          </Button>
        )}
      </Group>
      {editing && <DatabaseDialog initial={pending ?? current} onClose={() => setEditing(false)} />}
    </>
  );
}
