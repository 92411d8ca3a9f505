import { NativeSelect, PasswordInput, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { createUser, ROLES, type Role } from "../../api/users";
import { ErrorAlert } from "../../components/ErrorAlert";
import { FormDialog } from "../../components/FormDialog";
import { usersText } from "../../text/users";

/** Adds a user. */
export function AddUserDialog({ onClose }: { onClose: () => void }) {
  const client = useQueryClient();
  const [username, setUsername] = useState("");
  const [fullName, setFullName] = useState("");
  const [email, setEmail] = useState("");
  const [role, setRole] = useState<Role>("Viewer");
  const [password, setPassword] = useState("");
  const add = useMutation({
    mutationFn: () => createUser({ username, full_name: fullName, email, role, password }),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: ["users"] });
      notifications.show({ message: usersText.done.added(username), color: "teal" });
      onClose();
    },
  });
  const { form } = usersText;
  return (
    <FormDialog
      title={usersText.add}
      submit={usersText.addSubmit}
      pending={add.isPending}
      onSubmit={() => add.mutate()}
      onClose={onClose}
    >
      <TextInput
        label={form.username}
        description={form.usernameHint}
        required
        maxLength={64}
        pattern="[a-z0-9._@\-]+"
        title={form.usernameHint}
        autoComplete="off"
        data-autofocus
        value={username}
        onChange={(event) => setUsername(event.currentTarget.value)}
      />
      <PasswordInput
        label={form.password}
        description={form.passwordHint}
        required
        minLength={12}
        maxLength={256}
        autoComplete="new-password"
        value={password}
        onChange={(event) => setPassword(event.currentTarget.value)}
      />
      <NativeSelect
        label={form.role}
        data={[...ROLES]}
        value={role}
        onChange={(event) => setRole(event.currentTarget.value as Role)}
      />
      <TextInput
        label={form.fullName}
        maxLength={200}
        autoComplete="off"
        value={fullName}
        onChange={(event) => setFullName(event.currentTarget.value)}
      />
      <TextInput
        label={form.email}
        maxLength={200}
        autoComplete="off"
        value={email}
        onChange={(event) => setEmail(event.currentTarget.value)}
      />
      {add.error && <ErrorAlert error={add.error} />}
    </FormDialog>
  );
}
