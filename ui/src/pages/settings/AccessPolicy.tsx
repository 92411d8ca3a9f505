import {
  Alert,
  Button,
  Checkbox,
  Group,
  Paper,
  SimpleGrid,
  Stack,
  Text,
  Textarea,
  Title,
} from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { DEFAULT_TAG, saveSetting, settingsQuery, type Setting } from "../../api/settings";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loaded } from "../../components/Loaded";
import { accessPolicyText as words } from "../../text/accessPolicy";

const NAME = "access_policy";

type List = keyof typeof words.lists;
type Policy = Record<List, readonly string[]> & { readonly instance_credentials: boolean };

/** The policy of a new installation, which the form proposes where none is set. */
const PROPOSED: Policy = {
  paths: ["${data_dir}", "data"],
  secret_files: [],
  variables: [],
  addresses: ["public", "private", "loopback"],
  instance_credentials: false,
};

const LISTS = Object.keys(words.lists) as List[];

/** The allow-lists that limit what Editors can use. */
export function AccessPolicy() {
  const query = useQuery(settingsQuery);
  return (
    <Paper withBorder p="md" component="section" aria-label={words.title}>
      <Stack gap="sm">
        <Title order={2}>{words.title}</Title>
        <Text size="sm" c="dimmed">
          {words.hint}
        </Text>
        <Loaded query={query}>
          {(all) => {
            const setting = all.find(({ name }) => name === NAME);
            return <PolicyForm key={setting?.etag ?? "none"} setting={setting} />;
          }}
        </Loaded>
      </Stack>
    </Paper>
  );
}

function PolicyForm({ setting }: { setting: Setting | undefined }) {
  const client = useQueryClient();
  const [policy, setPolicy] = useState((setting?.value ?? PROPOSED) as Policy);
  const save = useMutation({
    mutationFn: () => {
      const value = { ...policy };
      for (const list of LISTS) value[list] = policy[list].map((line) => line.trim()).filter(Boolean);
      return saveSetting(NAME, setting?.etag ?? DEFAULT_TAG, JSON.stringify({ value }));
    },
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: settingsQuery.queryKey });
      notifications.show({ message: words.saved, color: "teal" });
    },
  });
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        save.mutate();
      }}
    >
      <Stack gap="sm">
        {!setting && (
          <Alert color="yellow" title={words.unset}>
            {words.unsetHint}
          </Alert>
        )}
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          {LISTS.map((list) => (
            <Textarea
              key={list}
              label={words.lists[list].label}
              description={words.lists[list].hint}
              inputWrapperOrder={["label", "input", "description", "error"]}
              rows={3}
              spellCheck={false}
              value={policy[list].join("\n")}
              onChange={(event) => setPolicy({ ...policy, [list]: event.currentTarget.value.split("\n") })}
            />
          ))}
        </SimpleGrid>
        <Checkbox
          label={words.instanceCredentials}
          checked={policy.instance_credentials}
          onChange={(event) => setPolicy({ ...policy, instance_credentials: event.currentTarget.checked })}
        />
        <Group>
          <Button type="submit" loading={save.isPending}>
            {words.save}
          </Button>
        </Group>
        {save.error && <ErrorAlert error={save.error} />}
      </Stack>
    </form>
  );
}
