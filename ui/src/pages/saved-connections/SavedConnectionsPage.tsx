import { Button, Group, Text } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import {
  deleteSavedConnection,
  savedConnectionsQuery,
  testSavedConnection,
  type SavedConnection,
} from "../../api/savedConnections";
import { useCan } from "../../app/session";
import { KindIcon } from "../../canvas/KindIcon";
import { Confirm } from "../../components/Confirm";
import { Empty } from "../../components/Empty";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loaded } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { StackTable, type Column } from "../../components/StackTable";
import { locationOf } from "../../format/connection";
import { scalar } from "../../format/exact";
import { CONNECTION_TYPES } from "../../forms/savedConnection";
import { savedConnectionText as text } from "../../text/savedConnections";
import { ConnectionTestResult } from "../connections/ConnectionTestResult";
import { SavedConnectionDialog } from "./SavedConnectionDialog";

const nameOf = ({ id, name = id }: SavedConnection) => name;

function addressOf({ config }: SavedConnection): string {
  const other = config["addr"] ?? config["brokers"] ?? config["bucket"] ?? config["container"] ?? "–";
  return scalar(config["path"]) || locationOf({ config }) || [other].flat().map(scalar).join(", ");
}

const COLUMNS: readonly Column<SavedConnection>[] = [
  {
    key: "name",
    label: text.columns.name,
    cell: (row) => (
      <Group gap="xs" wrap="nowrap">
        <KindIcon type={row.type} />
        <b>{nameOf(row)}</b>
      </Group>
    ),
  },
  { key: "type", label: text.columns.type, cell: (row) => row.type },
  { key: "address", label: text.columns.address, cell: addressOf },
  {
    key: "access",
    label: text.columns.access,
    cell: (row) => (row.allow_editors ? text.editors : text.administrators),
  },
];

/** Lists, creates, edits, tests and deletes saved connections. */
export function SavedConnectionsPage() {
  const canManage = useCan()("createConnection");
  const query = useQuery(savedConnectionsQuery);
  const [isCreating, setCreating] = useState(false);
  const [editing, setEditing] = useState<SavedConnection>();
  const [deleting, setDeleting] = useState<SavedConnection>();
  const test = useMutation({ mutationFn: testSavedConnection });
  const remove = useMutation({
    mutationFn: deleteSavedConnection,
    onSuccess: () => setDeleting(undefined),
    onSettled: () => query.refetch(),
  });

  const action = (row: SavedConnection, label: string, onClick: () => void, loading = false) => (
    <Button
      size="compact-sm"
      variant="default"
      aria-label={`${label} ${nameOf(row)}`}
      loading={loading}
      onClick={onClick}
    >
      {label}
    </Button>
  );
  const actions: Column<SavedConnection> = {
    key: "actions",
    label: text.columns.actions,
    hideHeader: true,
    cell: (row) => (
      <Group gap="xs" justify="flex-end" wrap="nowrap">
        {action(row, text.test, () => test.mutate(row.id), test.isPending && test.variables === row.id)}
        {action(row, text.edit, () => setEditing(row))}
        {action(row, text.delete, () => setDeleting(row))}
      </Group>
    ),
  };
  const testResult = test.error ? (
    <ErrorAlert error={test.error} />
  ) : (
    test.data && <ConnectionTestResult probe={test.data} />
  );
  return (
    <Page
      title={text.title}
      actions={canManage && <Button onClick={() => setCreating(true)}>{text.create}</Button>}
    >
      <Loaded query={query}>
        {(rows) =>
          rows.length === 0 ? (
            <Empty title={text.empty}>{text.hint}</Empty>
          ) : (
            <>
              <Text size="sm" c="dimmed">
                {text.hint}
              </Text>
              <StackTable
                label={text.title}
                rows={rows}
                columns={canManage ? [...COLUMNS, actions] : COLUMNS}
                rowKey={(row) => row.id}
                renderExpanded={(row) => row.id === test.variables && testResult}
              />
            </>
          )
        }
      </Loaded>
      {isCreating && (
        <SavedConnectionDialog
          types={Object.keys(CONNECTION_TYPES)}
          onSaved={test.mutate}
          onClose={() => setCreating(false)}
        />
      )}
      {editing && (
        <SavedConnectionDialog
          types={[editing.type]}
          existing={editing}
          onSaved={test.mutate}
          onClose={() => setEditing(undefined)}
        />
      )}
      {deleting && (
        <Confirm
          title={text.deleteTitle(nameOf(deleting))}
          submit={text.delete}
          danger
          pending={remove.isPending}
          error={remove.error}
          onConfirm={() => remove.mutate(deleting)}
          onClose={() => {
            remove.reset();
            setDeleting(undefined);
          }}
        >
          {text.deleteText}
        </Confirm>
      )}
    </Page>
  );
}
