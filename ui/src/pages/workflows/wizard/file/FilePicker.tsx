import { Alert, Button, FileButton, Group, Stack, Text, TextInput } from "@mantine/core";
import { IconCloudUpload } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useRef, useState } from "react";
import { Problem } from "../../../../api/problem";
import { uploadFile, uploadsQuery, type UploadedFile, type UploadList } from "../../../../api/uploads";
import { ErrorAlert } from "../../../../components/ErrorAlert";
import { ServerMessage } from "../../../../components/ServerMessage";
import { fileText } from "../../../../text/files";
import classes from "../wizard.module.css";
import type { ChosenFile } from "./source";
import { UploadedFiles } from "./UploadedFiles";

const text = fileText.picker;

const EXTENSIONS = ".csv,.tsv,.txt,.xlsx,.xlsm,.xlsb,.xls,.ods,.gz,.zst,.bz2,.xz";

/** Uploads a file, or picks one that is already on the node. */
export function FilePicker({
  uploads,
  onChoose,
}: {
  uploads: UploadList;
  onChoose: (file: ChosenFile) => void;
}) {
  const [path, setPath] = useState("");
  const choose = (file: Omit<ChosenFile, "worker">) => onChoose({ ...file, worker: uploads.worker_id ?? "" });
  return (
    <Stack gap="md">
      {uploads.refusal == null ? (
        <DropZone bytesMax={uploads.file_bytes_max} onUploaded={choose} />
      ) : (
        <Alert color="yellow" title={text.refused}>
          <ServerMessage>{uploads.refusal}</ServerMessage>
        </Alert>
      )}
      {uploads.worker_id != null && (
        <form
          onSubmit={(event) => {
            event.preventDefault();
            choose({ path, name: path.slice(path.lastIndexOf("/") + 1) });
          }}
        >
          <Group gap="xs" align="flex-end">
            <TextInput
              flex={1}
              label={text.path}
              placeholder={text.pathExample}
              required
              withAsterisk={false}
              value={path}
              onChange={(event) => setPath(event.currentTarget.value)}
            />
            <Button type="submit" variant="default">
              {text.preview}
            </Button>
          </Group>
        </form>
      )}
      {uploads.data.length > 0 && <UploadedFiles files={uploads.data} onChoose={choose} />}
    </Stack>
  );
}

function DropZone({ bytesMax, onUploaded }: { bytesMax: number; onUploaded: (file: UploadedFile) => void }) {
  const client = useQueryClient();
  const [isActive, setActive] = useState(false);
  const resetInput = useRef<() => void>(null);
  const upload = useMutation({
    mutationFn: (file: File) => {
      // A browser that is still sending does not see the node's refusal.
      if (file.size > bytesMax) throw new Problem(413, { detail: text.tooLarge(file.name, bytesMax) });
      return uploadFile(file);
    },
    onSuccess: (file) => onUploaded(file),
    onSettled: () => {
      resetInput.current?.();
      void client.invalidateQueries({ queryKey: uploadsQuery.queryKey });
    },
  });
  const send = (file: File | null) => {
    if (file && !upload.isPending) upload.mutate(file);
  };

  return (
    <>
      <Stack
        align="center"
        gap="xs"
        className={classes["dropZone"]}
        data-active={isActive || undefined}
        onDragOver={(event) => {
          event.preventDefault();
          setActive(true);
        }}
        onDragLeave={() => setActive(false)}
        onDrop={(event) => {
          event.preventDefault();
          setActive(false);
          send(event.dataTransfer.files.item(0));
        }}
      >
        <IconCloudUpload size={44} stroke={1.25} aria-hidden />
        <Text fw={600} role="status">
          {upload.isPending ? text.uploading(upload.variables.name) : text.drop}
        </Text>
        <Text size="sm" c="dimmed">
          {text.formats(bytesMax)}
        </Text>
        <FileButton accept={EXTENSIONS} resetRef={resetInput} onChange={send}>
          {(props) => (
            <Button {...props} autoFocus data-autofocus loading={upload.isPending}>
              {text.choose}
            </Button>
          )}
        </FileButton>
      </Stack>
      {upload.error && <ErrorAlert error={upload.error} />}
    </>
  );
}
