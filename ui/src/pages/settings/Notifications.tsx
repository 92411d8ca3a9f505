import { Button, Checkbox, Fieldset, Group, Paper, SimpleGrid, Stack, Text, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { testNotifications, type TestResult } from "../../api/alerts";
import { asProblem } from "../../api/problem";
import { DEFAULT_ETAG, saveSetting, settingsQuery, type Setting } from "../../api/settings";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loaded } from "../../components/Loaded";
import { ServerMessage } from "../../components/ServerMessage";
import type { Json } from "../../format/exact";
import { Field, FormContext } from "../../forms/Field";
import { alertsText } from "../../text/alerts";
import { notificationBody, type Draft } from "./notification";

const strings = alertsText.settings;
const NAME = "notification_settings";

type FieldName = keyof typeof strings.fields;

const EMAIL: readonly FieldName[] = [
  "smtp_host",
  "smtp_port",
  "smtp_user",
  "smtp_password",
  "smtp_from",
  "default_email",
];
const CHAT: readonly FieldName[] = [
  "slack_webhook",
  "discord_webhook",
  "webhook_url",
  "telegram_token",
  "telegram_chat_id",
];
const SECRETS: readonly FieldName[] = [
  "smtp_password",
  "slack_webhook",
  "discord_webhook",
  "webhook_url",
  "telegram_token",
];

/** The notification channel settings. */
export function Notifications() {
  const query = useQuery(settingsQuery);
  return (
    <Paper withBorder p="md" component="section" aria-label={strings.title}>
      <Stack gap="sm">
        <Title order={2}>{strings.title}</Title>
        <Text size="sm" c="dimmed">
          {strings.hint}
        </Text>
        <Loaded query={query}>
          {(all) => {
            const setting = all.find(({ name }) => name === NAME);
            // Reset the form when the setting is saved elsewhere.
            return <Form key={setting?.etag ?? "none"} setting={setting} />;
          }}
        </Loaded>
      </Stack>
    </Paper>
  );
}

function Form({ setting }: { setting: Setting | undefined }) {
  const client = useQueryClient();
  const before = (setting?.value ?? {}) as Draft;
  const [edits, setEdits] = useState<Draft>({});
  const save = useMutation({
    mutationFn: () => saveSetting(NAME, setting?.etag ?? DEFAULT_ETAG, notificationBody(before, edits)),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: settingsQuery.queryKey });
      notifications.show({ message: strings.saved, color: "teal" });
    },
  });
  const test = useMutation({ mutationFn: () => testNotifications(notificationBody(before, edits)) });
  const error = save.error ?? test.error;
  const values = { ...before, ...edits };
  const examples: Partial<Record<FieldName, string>> = strings.examples;

  const set = (name: string, value: Json | undefined) => {
    // A result describes the values that were tested.
    if (test.data) test.reset();
    setEdits((others) => ({ ...others, [name]: value }));
  };
  const fields = (names: readonly FieldName[]) => (
    <SimpleGrid cols={{ base: 1, sm: 2, lg: 3 }} verticalSpacing="xs">
      {names.map((name) => (
        <Field
          key={name}
          schema={{
            type: "string",
            writeOnly: SECRETS.includes(name),
            examples: examples[name] ? [examples[name]] : [],
          }}
          label={strings.fields[name]}
          pointer={`/value/${name}`}
          value={values[name] as Json | undefined}
          onChange={(next) => set(name, next)}
        />
      ))}
    </SimpleGrid>
  );
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        test.reset();
        save.mutate();
      }}
    >
      <Stack gap="sm">
        <FormContext value={{ root: {}, problems: error ? asProblem(error).errors : [], readOnly: false }}>
          <Fieldset legend={strings.chat} p="sm">
            {fields(CHAT)}
          </Fieldset>
          <Fieldset legend={alertsText.channels.email} p="sm">
            {fields(EMAIL)}
            <Checkbox
              mt="sm"
              label={strings.ssl}
              checked={Boolean(values["smtp_ssl"])}
              onChange={(event) => set("smtp_ssl", event.currentTarget.checked)}
            />
          </Fieldset>
          {fields(["base_url"])}
        </FormContext>
        <Group>
          <Button type="submit" loading={save.isPending}>
            {strings.save}
          </Button>
          <Button
            variant="default"
            loading={test.isPending}
            onClick={() => {
              save.reset();
              test.mutate();
            }}
          >
            {strings.test}
          </Button>
        </Group>
        {error && <ErrorAlert error={error} />}
        {test.data && <Results results={test.data.results} />}
      </Stack>
    </form>
  );
}

function Results({ results }: { results: readonly TestResult[] }) {
  return (
    <Stack gap={4} role="status" aria-label={strings.results}>
      {results.map(({ channel, configured, ok, error, took_ms }) => (
        <Text
          key={channel}
          size="sm"
          c={configured ? `var(--mantine-color-${ok ? "teal" : "red"}-text)` : "dimmed"}
        >
          <ServerMessage>{`${alertsText.channels[channel]}: ${ok ? strings.sent(took_ms) : (error ?? "")}`}</ServerMessage>
        </Text>
      ))}
    </Stack>
  );
}
