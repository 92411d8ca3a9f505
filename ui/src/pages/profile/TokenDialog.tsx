import {
  Alert,
  Button,
  Code,
  CopyButton,
  Group,
  Modal,
  MultiSelect,
  NativeSelect,
  Stack,
  Text,
  TextInput,
} from "@mantine/core";
import { IconAlertTriangle } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { createToken, rolesUpTo, tokensQuery, type Role, type Scope } from "../../api/users";
import { useMe } from "../../app/session";
import { ErrorAlert } from "../../components/ErrorAlert";
import { FormDialog } from "../../components/FormDialog";
import { text } from "../../text/en";
import { profileText } from "../../text/users";

const strings = profileText.tokens;

type Expiration = keyof typeof strings.expirations;
const SCOPE_OPTIONS = Object.entries(strings.scopeLabels).map(([value, label]) => ({ value, label }));
const EXPIRATION_OPTIONS = Object.entries(strings.expirations).map(([value, label]) => ({ value, label }));

/** Creates a token and shows it once. */
export function TokenDialog({ onClose }: { onClose: () => void }) {
  const client = useQueryClient();
  const me = useMe();
  const [name, setName] = useState("");
  const [role, setRole] = useState<Role>("Viewer");
  const [scopes, setScopes] = useState<Scope[]>([]);
  const [expiration, setExpiration] = useState<Expiration>("90");
  const create = useMutation({
    // The token must not outlive this dialog in the cache.
    gcTime: 0,
    mutationFn: () =>
      createToken({
        name,
        role,
        expires_in_days: expiration === "never" ? null : Number(expiration),
        scopes: scopes.length > 0 ? scopes : null,
      }),
    onSuccess: () => client.invalidateQueries({ queryKey: tokensQuery.queryKey }),
  });
  if (create.data) return <NewToken token={create.data.token} onClose={onClose} />;
  return (
    <FormDialog
      title={strings.add}
      submit={strings.submit}
      pending={create.isPending}
      onSubmit={() => create.mutate()}
      onClose={onClose}
    >
      <TextInput
        label={strings.name}
        description={strings.nameHint}
        required
        maxLength={100}
        autoComplete="off"
        data-autofocus
        value={name}
        onChange={(event) => setName(event.currentTarget.value)}
      />
      <NativeSelect
        label={strings.role}
        description={strings.roleHint}
        data={[...rolesUpTo(me.role)]}
        value={role}
        onChange={(event) => setRole(event.currentTarget.value as Role)}
      />
      <MultiSelect
        label={strings.scopes}
        description={strings.scopesHint}
        placeholder={scopes.length > 0 ? undefined : strings.allScopes}
        data={SCOPE_OPTIONS}
        searchable
        value={scopes}
        onChange={(value) => setScopes(value as Scope[])}
      />
      <NativeSelect
        label={strings.expiration}
        data={EXPIRATION_OPTIONS}
        value={expiration}
        onChange={(event) => setExpiration(event.currentTarget.value as Expiration)}
      />
      {create.error && <ErrorAlert error={create.error} />}
    </FormDialog>
  );
}

/** Shows the token. Only the button closes the dialog, because the token cannot be shown again. */
function NewToken({ token, onClose }: { token: string; onClose: () => void }) {
  return (
    <Modal
      opened
      onClose={onClose}
      title={strings.newTokenTitle}
      closeOnClickOutside={false}
      closeOnEscape={false}
      withCloseButton={false}
    >
      <Stack gap="sm">
        <Alert color="yellow" icon={<IconAlertTriangle />}>
          {strings.newTokenWarning}
        </Alert>
        <Group gap="xs" align="end" wrap="nowrap">
          <TextInput
            label={strings.newTokenLabel}
            readOnly
            value={token}
            style={{ flex: 1 }}
            styles={{ input: { fontFamily: "var(--mantine-font-family-monospace)" } }}
            onFocus={(event) => event.currentTarget.select()}
          />
          <CopyButton value={token}>
            {({ copied, copy }) => (
              <Button variant="default" onClick={copy} data-autofocus>
                {copied ? text.state.copied : text.state.copy}
              </Button>
            )}
          </CopyButton>
        </Group>
        <Text size="sm">{strings.newTokenUsage}</Text>
        <Code block>{strings.header}</Code>
        <Group justify="flex-end">
          <Button onClick={onClose}>{strings.newTokenClose}</Button>
        </Group>
      </Stack>
    </Modal>
  );
}
