import { Button, PasswordInput, Stack } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { changePassword } from "../../api/users";
import { useMe } from "../../app/session";
import { ErrorAlert } from "../../components/ErrorAlert";
import { profileText } from "../../text/users";

/** Changes the current user's password. */
export function PasswordForm() {
  const me = useMe();
  const [current, setCurrent] = useState("");
  const [next, setNext] = useState("");
  const strings = profileText.password;
  const change = useMutation({
    mutationFn: () => changePassword({ current, new: next }),
    onSuccess: () => {
      setCurrent("");
      setNext("");
      notifications.show({ message: strings.done, color: "teal" });
    },
  });
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        change.mutate();
      }}
    >
      <Stack gap="sm" maw={360}>
        {/* Password managers read the username from here. */}
        <input type="hidden" name="username" autoComplete="username" value={me.username} />
        <PasswordInput
          label={strings.current}
          autoComplete="current-password"
          required
          value={current}
          onChange={(event) => setCurrent(event.currentTarget.value)}
        />
        <PasswordInput
          label={strings.next}
          description={strings.nextHint}
          autoComplete="new-password"
          required
          minLength={12}
          maxLength={256}
          value={next}
          onChange={(event) => setNext(event.currentTarget.value)}
        />
        {change.error && <ErrorAlert error={change.error} />}
        <Button type="submit" variant="default" loading={change.isPending} style={{ alignSelf: "start" }}>
          {strings.submit}
        </Button>
      </Stack>
    </form>
  );
}
