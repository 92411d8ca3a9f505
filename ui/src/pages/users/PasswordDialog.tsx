import { PasswordInput, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { resetPassword } from "../../api/users";
import { ErrorAlert } from "../../components/ErrorAlert";
import { FormDialog } from "../../components/FormDialog";
import { usersText } from "../../text/users";

/** Resets a user's password and explains the consequences. */
export function PasswordDialog({ username, onClose }: { username: string; onClose: () => void }) {
  const [password, setPassword] = useState("");
  const reset = useMutation({
    mutationFn: () => resetPassword(username, password),
    onSuccess: () => {
      notifications.show({ message: usersText.done.reset(username), color: "teal" });
      onClose();
    },
  });
  return (
    <FormDialog
      title={usersText.resetTitle(username)}
      submit={usersText.resetSubmit}
      pending={reset.isPending}
      onSubmit={() => reset.mutate()}
      onClose={onClose}
    >
      <Text size="sm">{usersText.resetHint}</Text>
      <PasswordInput
        label={usersText.form.password}
        description={usersText.form.passwordHint}
        required
        minLength={12}
        maxLength={256}
        autoComplete="new-password"
        data-autofocus
        value={password}
        onChange={(event) => setPassword(event.currentTarget.value)}
      />
      {reset.error && <ErrorAlert error={reset.error} />}
    </FormDialog>
  );
}
