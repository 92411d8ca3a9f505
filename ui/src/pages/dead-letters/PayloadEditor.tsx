import { Button, CopyButton, Group, Stack, Text, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useDeferredValue, useMemo, useState } from "react";
import { replayLetter, type DeadLetter } from "../../api/deadLetters";
import { useCan } from "../../app/session";
import { Diff } from "../../forms/Diff";
import { useDraft } from "../../forms/drafts";
import { syntaxError } from "../../forms/JsonText";
import { ActionButton } from "../../components/Action";
import { ErrorAlert } from "../../components/ErrorAlert";
import { saveFile } from "../../components/saveFile";
import { deadLetters as strings } from "../../text/deadLetters";
import { text } from "../../text/en";
import { DiscardOne } from "./DiscardOne";
import { nameOf } from "./letters";
import { LongText } from "./LongText";
import { differing, isJson, forReplay, forEditing } from "./payload";

/** Edits and replays a dead letter's payload. Edits survive closing the drawer. */
export function PayloadEditor({ workflow, letter }: { workflow: string; letter: DeadLetter }) {
  const name = nameOf(letter);
  const client = useQueryClient();
  const payload = letter.content?.payload ?? "";
  const isText = letter.content?.encoding == null;
  const first = useMemo(() => (isText ? forEditing(payload) : payload), [isText, payload]);
  const [draft, setDraft] = useDraft<string>(`dead-letters/${workflow}/${name}`);
  const [round, setRound] = useState(0);
  const [warned, setWarned] = useState(false);
  const edited = draft?.value ?? first;
  const isOpen = letter.state === "open";
  const readOnly = !useCan()("replayDeadLetter") || !isOpen || !isText;
  const isBroken = () => draft !== undefined && isJson(first) && !isJson(edited);
  const replay = useMutation({
    mutationFn: () => replayLetter(workflow, letter, draft && { payload: forReplay(payload, draft.value) }),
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
        key={round}
        label={strings.message}
        text={edited}
        readOnly={readOnly}
        focused={!readOnly}
        onChange={(value) => {
          setWarned(false);
          setDraft(value === first ? undefined : { value, base: first, etag: "" });
        }}
      />
      {draft && <Changed before={first} after={edited} />}
      {replay.error && <ErrorAlert error={replay.error} />}
      {isOpen && (
        <Group gap="xs" className="deed">
          <ActionButton
            operation="replayDeadLetter"
            loading={replay.isPending}
            onClick={() => {
              if (!warned && isBroken()) setWarned(true);
              else replay.mutate();
            }}
          >
            {warned ? strings.replayBroken : draft ? strings.replayEdited : strings.act.replay}
          </ActionButton>
          {draft && (
            <Button
              variant="default"
              onClick={() => {
                setDraft(undefined);
                setRound(round + 1);
              }}
            >
              {strings.undo}
            </Button>
          )}
          <DiscardOne workflow={workflow} letter={letter} />
        </Group>
      )}
    </Stack>
  );
}

/** Shows whether the payload is still valid JSON, and the diff. */
function Changed({ before, after }: { before: string; after: string }) {
  const later = useDeferredValue(after);
  const fault = useMemo(() => (isJson(before) ? syntaxError(later) : undefined), [before, later]);
  const [was, is] = useMemo(() => differing(before, later), [before, later]);
  return (
    <Stack gap={4} data-testid="changed">
      {isJson(before) && (
        <Text size="sm" role="status" fw={600} {...(fault === undefined ? {} : { c: "red" })}>
          {fault === undefined ? strings.stillJson : strings.noJson(fault)}
        </Text>
      )}
      <Diff before={was} after={is} label={strings.changes} />
    </Stack>
  );
}
