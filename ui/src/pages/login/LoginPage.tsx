import { Alert, Button, PasswordInput, Stack, TextInput } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useRouter, useSearch } from "@tanstack/react-router";
import { useState } from "react";
import { api, data, setCsrf } from "../../api/client";
import { asProblem } from "../../api/problem";
import { meQuery, setupQuery } from "../../app/session";
import { ErrorAlert } from "../../components/ErrorAlert";
import { ServerMessage } from "../../components/ServerMessage";
import { text } from "../../text/en";
import { AuthLayout } from "../AuthLayout";

export function LoginPage() {
  const { to, expired, refused } = useSearch({ from: "/login" });
  const { data: setup } = useQuery(setupQuery);
  const router = useRouter();
  const client = useQueryClient();
  const [username, setUsername] = useState("");
  const [password, setPassword] = useState("");
  const [code, setCode] = useState("");
  const login = useMutation({
    mutationFn: () => data(api.POST("/api/login", { body: { username, password, ...(code && { code }) } })),
    onSuccess: (me) => {
      setCsrf(me.csrf_token);
      client.setQueryData(meQuery.queryKey, me);
      router.history.push(to ?? "/");
    },
  });
  const problem = login.error ? asProblem(login.error) : undefined;
  const wantsCode = code !== "" || problem?.errors.some(({ pointer }) => pointer === "/code");
  const provider = setup?.sign_in_with;
  return (
    <AuthLayout title={text.login.title}>
      {refused && !login.error && (
        <Alert color="red" role="alert">
          <ServerMessage>{refused}</ServerMessage>
        </Alert>
      )}
      {provider && (
        <Button
          component="a"
          variant="default"
          fullWidth
          mb="md"
          href={`/api/auth/oidc?${new URLSearchParams({ to: to ?? "/" }).toString()}`}
        >
          {text.login.withProvider(provider)}
        </Button>
      )}
      {expired && !login.error && <Alert color="yellow">{text.login.expired}</Alert>}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          login.mutate();
        }}
      >
        <Stack gap="sm">
          <TextInput
            label={text.login.name}
            name="username"
            autoComplete="username"
            autoFocus
            required
            value={username}
            onChange={(event) => setUsername(event.currentTarget.value)}
          />
          <PasswordInput
            label={text.login.password}
            name="password"
            autoComplete="current-password"
            required
            value={password}
            onChange={(event) => setPassword(event.currentTarget.value)}
          />
          {wantsCode && (
            <TextInput
              label={text.login.code}
              description={text.login.codeHint}
              name="code"
              autoComplete="one-time-code"
              autoFocus
              required
              value={code}
              onChange={(event) => setCode(event.currentTarget.value)}
            />
          )}
          {login.error && <ErrorAlert error={login.error} />}
          <Button type="submit" mt="xs" loading={login.isPending}>
            {text.login.submit}
          </Button>
        </Stack>
      </form>
    </AuthLayout>
  );
}
