import { Button, Checkbox, Group, Paper, SimpleGrid, Stack, Text, TextInput, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { testNotifications, type TestResult } from "../../api/alerts";
import { DEFAULT_ETAG, isSecret, saveSetting, settingsQuery, type Setting } from "../../api/settings";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loaded } from "../../components/Loaded";
import { alertsText } from "../../text/alerts";
import { notificationBody, inputValueOf, type Draft } from "./notification";

const strings = alertsText.settings;
const NAME = "notification_settings";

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
  const test = useMutation({ mutationFn: testNotifications });
  const names = Object.keys(strings.fields) as (keyof typeof strings.fields)[];
  const hints: Partial<Record<string, string>> = strings.hints;
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        save.mutate();
      }}
    >
      <Stack gap="sm">
        <SimpleGrid cols={{ base: 1, sm: 2, lg: 3 }}>
          {names.map((name) => {
            const storedValue = before[name];
            const secret = isSecret(storedValue);
            return (
              <TextInput
                key={name}
                label={strings.fields[name]}
                description={hints[name]}
                inputWrapperOrder={["label", "input", "description", "error"]}
                placeholder={secret ? strings.secretSet : undefined}
                autoComplete="off"
                value={inputValueOf(edits[name] ?? (secret ? "" : storedValue))}
                onChange={(event) => {
                  const value = event.currentTarget.value;
                  setEdits((others) => ({ ...others, [name]: value }));
                }}
              />
            );
          })}
        </SimpleGrid>
        <Checkbox
          label={strings.ssl}
          checked={Boolean(edits["smtp_ssl"] ?? before["smtp_ssl"])}
          onChange={(event) => {
            const checked = event.currentTarget.checked;
            setEdits((others) => ({ ...others, smtp_ssl: checked }));
          }}
        />
        <Group>
          <Button type="submit" loading={save.isPending}>
            {strings.save}
          </Button>
          <Button variant="default" loading={test.isPending} onClick={() => test.mutate()}>
            {strings.test}
          </Button>
        </Group>
        {save.error && <ErrorAlert error={save.error} />}
        {test.error && <ErrorAlert error={test.error} />}
        {test.data && <Results results={test.data.results} />}
      </Stack>
    </form>
  );
}

function Results({ results }: { results: readonly TestResult[] }) {
  return (
    <Stack gap={4} role="status" aria-label={strings.results}>
      {results.map(({ channel, configured, ok, error, took_ms }) => (
        <Text key={channel} size="sm" c={ok ? "teal" : configured ? "red" : "dimmed"}>
          {`${alertsText.channels[channel]}: ${ok ? strings.sent(took_ms) : (error ?? "")}`}
        </Text>
      ))}
    </Stack>
  );
}
