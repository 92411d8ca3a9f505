import { ActionIcon, Anchor, Button, Group, Stack, Text } from "@mantine/core";
import { IconTrash } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { asProblem } from "../../../../api/problem";
import { deleteUpload, uploadsQuery, type UploadedFile } from "../../../../api/uploads";
import { ErrorAlert } from "../../../../components/ErrorAlert";
import { ServerMessage } from "../../../../components/ServerMessage";
import { StackTable, type Column } from "../../../../components/StackTable";
import { Ago } from "../../../../components/Time";
import { bytes } from "../../../../format/numbers";
import { text as base } from "../../../../text/en";
import { fileText } from "../../../../text/files";

const text = fileText.picker;

/** Earlier uploads, to load again or delete. */
export function UploadedFiles({
  files,
  onChoose,
}: {
  files: readonly UploadedFile[];
  onChoose: (file: UploadedFile) => void;
}) {
  const [deleting, setDeleting] = useState<string>();
  const columns: Column<UploadedFile>[] = [
    {
      key: "name",
      label: text.columns.name,
      cell: (file) => (
        <Anchor
          component="button"
          size="sm"
          ta="start"
          style={{ overflowWrap: "anywhere" }}
          onClick={() => onChoose(file)}
        >
          {file.name}
        </Anchor>
      ),
    },
    { key: "size", label: text.columns.size, alignEnd: true, cell: (file) => bytes(file.bytes) },
    { key: "time", label: text.columns.time, cell: (file) => <Ago ms={file.uploaded_ms} /> },
    {
      key: "actions",
      label: text.columns.actions,
      hideHeader: true,
      alignEnd: true,
      cell: ({ id, name }) => (
        <ActionIcon
          variant="subtle"
          color="gray"
          aria-label={text.delete(name)}
          onClick={() => setDeleting(id)}
        >
          <IconTrash size={16} aria-hidden />
        </ActionIcon>
      ),
    },
  ];
  return (
    <StackTable
      label={text.uploads}
      rows={files}
      columns={columns}
      rowKey={({ id }) => id}
      renderExpanded={({ id }) =>
        id === deleting && <ConfirmDelete id={id} onCancel={() => setDeleting(undefined)} />
      }
    />
  );
}

/** Asks in place, because the list is already in a dialog. Asks again if a source reads the file. */
function ConfirmDelete({ id, onCancel }: { id: string; onCancel: () => void }) {
  const client = useQueryClient();
  const remove = useMutation({
    mutationFn: (force: boolean) => deleteUpload(id, force),
    onSuccess: () => client.invalidateQueries({ queryKey: uploadsQuery.queryKey }),
  });
  const problem = remove.error && asProblem(remove.error);
  const isInUse = problem?.status === 409;
  return (
    <Stack gap="xs">
      <Text size="sm" role="status">
        <ServerMessage>{isInUse ? text.inUse(problem.message) : text.deleteEffect}</ServerMessage>
      </Text>
      {problem && !isInUse && <ErrorAlert error={problem} />}
      <Group gap="xs" justify="flex-end">
        <Button size="xs" variant="default" autoFocus onClick={onCancel}>
          {base.action.cancel}
        </Button>
        <Button size="xs" color="red" loading={remove.isPending} onClick={() => remove.mutate(isInUse)}>
          {isInUse ? text.deleteAnyway : base.action.delete}
        </Button>
      </Group>
    </Stack>
  );
}
