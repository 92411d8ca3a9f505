import { Alert, PasswordInput, SegmentedControl, Stack, Text, Textarea, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { asProblem } from "../../api/problem";
import {
  DEFAULT_ETAG,
  formatInline,
  settingBody,
  isSecret,
  readSetting,
  saveSetting,
  settingsQuery,
  formatForEditing,
  type Setting,
} from "../../api/settings";
import { changesOf } from "../../components/changes";
import { ChangedValues, Conflict } from "../../components/Conflict";
import { ErrorAlert } from "../../components/ErrorAlert";
import { FormDialog } from "../../components/FormDialog";
import { text } from "../../text/en";
import { settingsText } from "../../text/settings";

const strings = settingsText.form;
const FIELDS = [[strings.valueColumn, (setting: Setting) => formatInline(setting.value)]] as const;

type Kind = "text" | "json";

/** The initial input value. Secrets are never shown. */
function initialValueOf(setting: Setting | undefined): { kind: Kind; text: string } {
  if (!setting || isSecret(setting.value)) return { kind: "text", text: "" };
  return formatForEditing(setting.value);
}

/** Creates or edits a setting, or replaces a secret. */
export function SettingDialog({ setting, onClose }: { setting: Setting | undefined; onClose: () => void }) {
  const client = useQueryClient();
  // The list keeps refreshing, but the edit stays tied to its initial version.
  const [original, setOriginal] = useState(setting);
  const [name, setName] = useState(setting?.name ?? "");
  const [{ kind, text: value }, setValue] = useState(() => initialValueOf(setting));
  const [validationError, setValidationError] = useState<string>();
  const [theirs, setTheirs] = useState<Setting>();
  const secret = original !== undefined && isSecret(original.value);
  const save = useMutation({
    mutationFn: ({ draft, etag }: { draft: string; etag: string }) => saveSetting(name, etag, draft),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: settingsQuery.queryKey });
      notifications.show({ message: settingsText.done.saved(name), color: "teal" });
      onClose();
    },
    onError: async (error) => {
      if (asProblem(error).isConflict) setTheirs(await readSetting(name));
    },
  });
  const validate = (): string | undefined => {
    if (name.trim() === "") return strings.nameMissing;
    if (secret && value === "") return strings.secretMissing;
    try {
      settingBody(kind, value);
      return undefined;
    } catch (error) {
      return strings.invalidJson(error instanceof Error ? error.message : String(error));
    }
  };
  const submit = (etag: string) => {
    const error = validate();
    setValidationError(error);
    if (error === undefined) save.mutate({ draft: settingBody(kind, value), etag });
  };
  const acceptTheirs = () => {
    if (!theirs) return;
    setOriginal(theirs);
    setValue(initialValueOf(theirs));
    setTheirs(undefined);
    save.reset();
  };
  const title = original ? (secret ? strings.replaceTitle(name) : strings.editTitle(name)) : strings.addTitle;
  return (
    <FormDialog
      title={title}
      size="lg"
      submit={text.action.save}
      pending={save.isPending}
      onSubmit={() => submit(original?.etag ?? DEFAULT_ETAG)}
      onClose={onClose}
    >
      {!original && (
        <TextInput
          label={strings.name}
          description={strings.nameHint}
          maxLength={100}
          autoComplete="off"
          data-autofocus
          value={name}
          onChange={(event) => setName(event.currentTarget.value)}
        />
      )}
      {secret ? (
        <PasswordInput
          label={strings.secret}
          description={strings.secretHint}
          autoComplete="off"
          data-autofocus
          value={value}
          onChange={(event) => setValue({ kind: "text", text: event.currentTarget.value })}
        />
      ) : (
        <Value
          kind={kind}
          value={value}
          focused={original !== undefined}
          onChange={(to, next) => setValue({ kind: to, text: next })}
        />
      )}
      {validationError && (
        <Alert color="red" role="alert">
          {validationError}
        </Alert>
      )}
      {theirs ? (
        <Conflict pending={save.isPending} onKeepMine={() => submit(theirs.etag)} onUseTheirs={acceptTheirs}>
          <ChangedValues changes={changesOf(original ?? { ...theirs, value: "" }, theirs, FIELDS)} />
        </Conflict>
      ) : (
        save.error && <ErrorAlert error={save.error} />
      )}
    </FormDialog>
  );
}

function Value({
  kind,
  value,
  focused,
  onChange,
}: {
  kind: Kind;
  value: string;
  focused: boolean;
  onChange: (kind: Kind, value: string) => void;
}) {
  return (
    <Stack gap="sm">
      <Stack gap={4}>
        <Text size="sm" fw={500} aria-hidden>
          {strings.kind}
        </Text>
        <SegmentedControl
          aria-label={strings.kind}
          style={{ alignSelf: "start" }}
          value={kind}
          onChange={(to) => onChange(to, value)}
          data={[
            { value: "text", label: strings.kinds.text },
            { value: "json", label: strings.kinds.json },
          ]}
        />
      </Stack>
      <Textarea
        label={strings.value}
        description={kind === "json" ? strings.jsonHint : undefined}
        autosize
        minRows={kind === "json" ? 3 : 1}
        maxRows={16}
        spellCheck={false}
        styles={{ input: { fontFamily: "var(--mantine-font-family-monospace)" } }}
        data-autofocus={focused || undefined}
        value={value}
        onChange={(event) => onChange(kind, event.currentTarget.value)}
      />
    </Stack>
  );
}
