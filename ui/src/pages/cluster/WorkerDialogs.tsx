import { Button, Code, CopyButton, Group, Modal, Stack, Text, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState, type ChangeEvent } from "react";
import { clusterQuery, deleteWorker, registerWorker, workersQuery, type Worker } from "../../api/cluster";
import { Confirm } from "../../components/Confirm";
import { ErrorAlert } from "../../components/ErrorAlert";
import { FormDialog } from "../../components/FormDialog";
import { ServerMessage } from "../../components/ServerMessage";
import { cluster as clusterText } from "../../text/cluster";
import { text } from "../../text/en";
import { registrationText as strings } from "../../text/workers";

/** The IDs that the server accepts. None needs quoting in a shell. */
const ID_PATTERN = /^[A-Za-z0-9][\w.@-]{0,99}$/;

/** Registers a worker, and then shows how to start it. */
export function RegisterWorkerDialog({
  workers,
  onClose,
}: {
  workers: readonly Worker[];
  onClose: () => void;
}) {
  const client = useQueryClient();
  const [fields, setFields] = useState({ id: "", host: "", description: "" });
  const [idError, setIdError] = useState<string>();

  const id = fields.id.trim();
  const register = useMutation({
    mutationFn: () =>
      registerWorker({
        id,
        host: fields.host.trim() || null,
        description: fields.description.trim() || null,
      }),
    onSuccess: () => client.invalidateQueries({ queryKey: workersQuery.queryKey }),
  });
  if (register.data) return <StartInstructions worker={register.data} onClose={onClose} />;

  const submit = () => {
    if (!ID_PATTERN.test(id)) setIdError(strings.idInvalid);
    // The server would overwrite that worker's details.
    else if (workers.some((worker) => worker.id === id)) setIdError(strings.idTaken);
    else register.mutate();
  };
  const input = (key: keyof typeof fields) => ({
    label: strings[key],
    value: fields[key],
    autoComplete: "off",
    onChange: (event: ChangeEvent<HTMLInputElement>) => {
      setFields({ ...fields, [key]: event.currentTarget.value });
      if (key === "id") setIdError(undefined);
    },
  });

  return (
    <FormDialog
      title={strings.register}
      submit={strings.submit}
      pending={register.isPending}
      onSubmit={submit}
      onClose={onClose}
    >
      <TextInput {...input("id")} description={strings.idHint} error={idError} required data-autofocus />
      <TextInput {...input("host")} />
      <TextInput {...input("description")} />
      {register.error && <ErrorAlert error={register.error} />}
    </FormDialog>
  );
}

function StartInstructions({ worker, onClose }: { worker: Worker; onClose: () => void }) {
  const command = `hermod --mode=worker --worker-guid=${worker.id} --platform-url=${location.origin}`;
  return (
    <Modal
      opened
      onClose={onClose}
      title={strings.registered(worker.name)}
      size="lg"
      closeButtonProps={{ "aria-label": text.action.close }}
    >
      <Stack gap="sm">
        <Text size="sm">{strings.start}</Text>
        <Code block style={{ whiteSpace: "pre-wrap", overflowWrap: "anywhere" }}>
          {command}
        </Code>
        <Text size="sm">
          <ServerMessage>{strings.tokenHint}</ServerMessage>
        </Text>
        <Group justify="flex-end">
          <CopyButton value={command}>
            {({ copied, copy }) => (
              <Button onClick={copy} data-autofocus>
                {copied ? strings.copied : strings.copy}
              </Button>
            )}
          </CopyButton>
        </Group>
      </Stack>
    </Modal>
  );
}

/** Removes the registration of a worker that is not running. */
export function RemoveWorkerDialog({ worker, onClose }: { worker: Worker; onClose: () => void }) {
  const client = useQueryClient();
  const cluster = useQuery(clusterQuery).data;
  const node = cluster?.nodes?.find((node) => node.worker === worker.id);
  const unreplicated = (cluster?.unreplicated_data ?? []).filter((data) => data.node === node?.name);
  const remove = useMutation({
    mutationFn: () => deleteWorker(worker),
    onSuccess: () => {
      notifications.show({ message: strings.removed(worker.name) });
      onClose();
    },
    onSettled: () => client.invalidateQueries({ queryKey: workersQuery.queryKey }),
  });

  return (
    <Confirm
      danger
      title={strings.removeTitle(worker.name)}
      submit={strings.remove}
      pending={remove.isPending}
      error={remove.error}
      onConfirm={() => remove.mutate()}
      onClose={onClose}
    >
      <Text size="sm">{strings.removeEffect}</Text>
      {unreplicated.length > 0 && <Text size="sm">{clusterText.removeLoses}</Text>}
      {unreplicated.map((data) => (
        <Text key={data.workflow} size="sm" fw={600}>
          {clusterText.unreplicatedData(data)}
        </Text>
      ))}
    </Confirm>
  );
}
