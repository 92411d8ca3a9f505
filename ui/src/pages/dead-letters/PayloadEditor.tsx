import { Button, CopyButton, Group, Stack, Text, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useDeferredValue, useMemo, useState } from "react";
import { replayDeadLetter, type DeadLetter } from "../../api/deadLetters";
import { useCan } from "../../app/session";
import { Diff } from "../../forms/Diff";
import { useDraft } from "../../forms/drafts";
import { syntaxError } from "../../forms/JsonText";
import { ActionButton } from "../../components/Action";
import { ErrorAlert } from "../../components/ErrorAlert";
import { saveFile } from "../../components/saveFile";
import { deadLetterText as strings } from "../../text/deadLetters";
import { text } from "../../text/en";
import { DiscardOne } from "./DiscardOne";
import { deadLetterId } from "./letters";
import { LongText } from "./LongText";
import { differingRange, isJson, forReplay, forEditing } from "./payload";

/** Edits and replays a dead letter's payload. Edits survive closing the drawer. */
export function PayloadEditor({ workflow, deadLetter }: { workflow: string; deadLetter: DeadLetter }) {
  const name = deadLetterId(deadLetter);
  const client = useQueryClient();
  const payload = deadLetter.content?.payload ?? "";
  const isText = deadLetter.content?.encoding == null;
  const initial = useMemo(() => (isText ? forEditing(payload) : payload), [isText, payload]);
  const [draft, setDraft] = useDraft<string>(`dead-letters/${workflow}/${name}`);
  const [resetKey, setResetKey] = useState(0);
  const [warned, setWarned] = useState(false);
  const edited = draft?.value ?? initial;
  const isOpen = deadLetter.state === "open";
  const readOnly = !useCan()("replayDeadLetter") || !isOpen || !isText;
  const breaksJson = () => draft !== undefined && isJson(initial) && !isJson(edited);
  const replay = useMutation({
    mutationFn: () =>
      replayDeadLetter(workflow, deadLetter, draft && { payload: forReplay(payload, draft.value) }),
    onSuccess: () => {
      setDraft(undefined);
      notifications.show({ message: strings.replayed(name), color: "teal" });
    },
    onSettled: () => client.invalidateQueries({ queryKey: ["dead-letters"] }),
  });
  return (
    <Stack gap="xs">
      <Group justify="space-between" gap="xs">
        <Title order={2}>{strings.message}</Title>
        <Group gap="xs">
          <CopyButton value={forReplay(payload, edited)}>
            {({ copied, copy }) => (
              <Button size="compact-sm" variant="default" onClick={copy}>
                {copied ? text.state.copied : text.state.copy}
              </Button>
            )}
          </CopyButton>
          <Button
            size="compact-sm"
            variant="default"
            onClick={() =>
              saveFile(`dead-letter-${name.replaceAll("/", "-")}.json`, forReplay(payload, edited))
            }
          >
            {strings.download}
          </Button>
        </Group>
      </Group>
      {!isText && <Text size="sm">{strings.binary}</Text>}
      <LongText
        key={resetKey}
        label={strings.message}
        text={edited}
        readOnly={readOnly}
        focused={!readOnly}
        onChange={(value) => {
          setWarned(false);
          setDraft(value === initial ? undefined : { value, base: initial, etag: "" });
        }}
      />
      {draft && <EditSummary before={initial} after={edited} />}
      {replay.error && <ErrorAlert error={replay.error} />}
      {isOpen && deadLetter.kind === "overtaken" && <Text size="sm">{strings.overtaken}</Text>}
      {isOpen && (
        <Group gap="xs" className="deed">
          <ActionButton
            operation="replayDeadLetter"
            loading={replay.isPending}
            onClick={() => {
              if (!warned && breaksJson()) setWarned(true);
              else replay.mutate();
            }}
          >
            {warned ? strings.replayInvalid : draft ? strings.replayEdited : strings.actions.replay}
          </ActionButton>
          {draft && (
            <Button
              variant="default"
              onClick={() => {
                setDraft(undefined);
                setResetKey(resetKey + 1);
              }}
            >
              {strings.undo}
            </Button>
          )}
          <DiscardOne workflow={workflow} deadLetter={deadLetter} />
        </Group>
      )}
    </Stack>
  );
}

/** Shows whether the payload is still valid JSON, and the diff. */
function EditSummary({ before, after }: { before: string; after: string }) {
  const deferred = useDeferredValue(after);
  const error = useMemo(() => (isJson(before) ? syntaxError(deferred) : undefined), [before, deferred]);
  const [oldText, newText] = useMemo(() => differingRange(before, deferred), [before, deferred]);
  return (
    <Stack gap={4} data-testid="changed">
      {isJson(before) && (
        <Text size="sm" role="status" fw={600} {...(error === undefined ? {} : { c: "red" })}>
          {error === undefined ? strings.validJson : strings.invalidJson(error)}
        </Text>
      )}
      <Diff before={oldText} after={newText} label={strings.changes} />
    </Stack>
  );
}
