import { NativeSelect } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { resnapshot } from "../../../api/workflows";
import { ConfirmAction } from "../../../components/ConfirmAction";
import { databaseText } from "../../../text/databases";

const text = databaseText.snapshot;

/** Confirms a re-snapshot and selects its tables. */
export function ResnapshotDialog({
  id,
  tables,
  onClose,
}: {
  id: string;
  /** The source's configured tables. Patterns cannot be selected individually. */
  tables: readonly string[];
  onClose: () => void;
}) {
  const [table, setTable] = useState("");
  const start = useMutation({
    mutationFn: () => resnapshot(id, table === "" ? [] : [table]),
    onSuccess: () => {
      notifications.show({ message: text.done });
      onClose();
    },
  });
  return (
    <ConfirmAction
      workflow={id}
      action="snapshot"
      title={text.confirmTitle(id)}
      submit={text.submit}
      pending={start.isPending}
      error={start.error}
      onConfirm={() => start.mutate()}
      onClose={onClose}
    >
      <NativeSelect
        label={text.tablesLabel}
        value={table}
        onChange={(event) => setTable(event.currentTarget.value)}
        data={[
          { value: "", label: text.allTables },
          ...tables.filter((name) => !name.includes("*")).map((name) => ({ value: name, label: name })),
        ]}
      />
    </ConfirmAction>
  );
}
