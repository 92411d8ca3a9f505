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
import { DEFAULT_ETAG, saveSetting, settingsQuery, type Setting } from "../../api/settings";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loaded } from "../../components/Loaded";
import { accessPolicyText as strings } from "../../text/accessPolicy";

const NAME = "access_policy";

type List = keyof typeof strings.lists;
type Policy = Record<List, readonly string[]> & { readonly instance_credentials: boolean };

/** The policy of a new installation, which the form proposes where none is set. */
const PROPOSED: Policy = {
  paths: ["${data_dir}", "data"],
  secret_files: [],
  variables: [],
  addresses: ["public", "private", "loopback"],
  instance_credentials: false,
};

const LISTS = Object.keys(strings.lists) as List[];

/** The allow-lists that limit what Editors can use. */
export function AccessPolicy() {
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
      return saveSetting(NAME, setting?.etag ?? DEFAULT_ETAG, JSON.stringify({ value }));
    },
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: settingsQuery.queryKey });
      notifications.show({ message: strings.saved, color: "teal" });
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
          <Alert color="yellow" title={strings.unset}>
            {strings.unsetHint}
          </Alert>
        )}
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          {LISTS.map((list) => (
            <Textarea
              key={list}
              label={strings.lists[list].label}
              description={strings.lists[list].hint}
              inputWrapperOrder={["label", "input", "description", "error"]}
              rows={3}
              spellCheck={false}
              value={policy[list].join("\n")}
              onChange={(event) => setPolicy({ ...policy, [list]: event.currentTarget.value.split("\n") })}
            />
          ))}
        </SimpleGrid>
        <Checkbox
          label={strings.instanceCredentials}
          checked={policy.instance_credentials}
          onChange={(event) => setPolicy({ ...policy, instance_credentials: event.currentTarget.checked })}
        />
        <Group>
          <Button type="submit" loading={save.isPending}>
            {strings.save}
          </Button>
        </Group>
        {save.error && <ErrorAlert error={save.error} />}
      </Stack>
    </form>
  );
}
