import { Button, Code, CopyButton, Group, PasswordInput, Stack, Text, TextInput } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { renderSVG } from "uqr";
import { beginTwoFactor, confirmTwoFactor, disableTwoFactor, twoFactorQuery } from "../../api/twoFactor";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loaded } from "../../components/Loaded";
import { text } from "../../text/en";
import { profileText } from "../../text/users";

const strings = profileText.twoFactor;

/** Sets up, confirms and disables TOTP two-factor authentication. */
export function TwoFactor() {
  const query = useQuery(twoFactorQuery);
  const [recoveryCodes, setRecoveryCodes] = useState<readonly string[]>();
  if (recoveryCodes)
    return <RecoveryCodes codes={recoveryCodes} onDone={() => setRecoveryCodes(undefined)} />;
  return (
    <Loaded query={query}>
      {({ active, spare_codes }) =>
        active ? <DisableForm remainingCodes={spare_codes} /> : <SetUpForm onDone={setRecoveryCodes} />
      }
    </Loaded>
  );
}

function SetUpForm({ onDone }: { onDone: (codes: readonly string[]) => void }) {
  const begin = useMutation({ mutationFn: beginTwoFactor });
  if (!begin.data)
    return (
      <WithPassword submit={strings.setUp} change={begin} onSubmit={(password) => begin.mutate(password)} />
    );
  return <ConfirmForm {...begin.data} onDone={onDone} />;
}

function ConfirmForm({
  secret,
  uri,
  onDone,
}: {
  secret: string;
  uri: string;
  onDone: (codes: readonly string[]) => void;
}) {
  const client = useQueryClient();
  const [code, setCode] = useState("");
  const confirm = useMutation({
    mutationFn: () => confirmTwoFactor(code),
    onSuccess: ({ spare_codes }) => {
      onDone(spare_codes);
      return client.invalidateQueries({ queryKey: twoFactorQuery.queryKey });
    },
  });
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        confirm.mutate();
      }}
    >
      <Stack gap="sm" maw={360}>
        <Text size="sm">{strings.scan}</Text>
        <img
          alt={strings.qrCodeAlt}
          width={200}
          height={200}
          src={`data:image/svg+xml,${encodeURIComponent(renderSVG(uri))}`}
        />
        <Text size="sm">
          {strings.manualEntry} <Code>{secret}</Code>
        </Text>
        <TextInput
          label={strings.code}
          autoComplete="one-time-code"
          required
          value={code}
          onChange={(event) => setCode(event.currentTarget.value)}
        />
        {confirm.error && <ErrorAlert error={confirm.error} />}
        <Button type="submit" loading={confirm.isPending} style={{ alignSelf: "start" }}>
          {strings.confirm}
        </Button>
      </Stack>
    </form>
  );
}

function RecoveryCodes({ codes, onDone }: { codes: readonly string[]; onDone: () => void }) {
  return (
    <Stack gap="sm">
      <Text size="sm">{strings.recoveryCodes}</Text>
      <Code block>{codes.join("\n")}</Code>
      <Group gap="xs">
        <CopyButton value={codes.join("\n")}>
          {({ copied, copy }) => (
            <Button variant="default" onClick={copy}>
              {copied ? text.state.copied : text.state.copy}
            </Button>
          )}
        </CopyButton>
        <Button onClick={onDone}>{strings.recoveryCodesSaved}</Button>
      </Group>
    </Stack>
  );
}

function DisableForm({ remainingCodes }: { remainingCodes: number }) {
  const client = useQueryClient();
  const end = useMutation({
    mutationFn: disableTwoFactor,
    onSuccess: () => client.invalidateQueries({ queryKey: twoFactorQuery.queryKey }),
  });
  return (
    <Stack gap="sm">
      <Text size="sm">{strings.active(remainingCodes)}</Text>
      <WithPassword submit={strings.disable} change={end} onSubmit={(password) => end.mutate(password)} />
    </Stack>
  );
}

function WithPassword({
  submit,
  change,
  onSubmit,
}: {
  submit: string;
  change: { readonly error: Error | null; readonly isPending: boolean };
  onSubmit: (password: string) => void;
}) {
  const [password, setPassword] = useState("");
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit(password);
      }}
    >
      <Stack gap="sm" maw={360}>
        <PasswordInput
          label={strings.password}
          autoComplete="current-password"
          required
          value={password}
          onChange={(event) => setPassword(event.currentTarget.value)}
        />
        {change.error && <ErrorAlert error={change.error} />}
        <Button type="submit" variant="default" loading={change.isPending} style={{ alignSelf: "start" }}>
          {submit}
        </Button>
      </Stack>
    </form>
  );
}
