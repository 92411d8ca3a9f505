import { Alert, Checkbox, Modal, NativeSelect, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { updateUser, userQuery, ROLES, type User, type Role } from "../../api/users";
import { asProblem } from "../../api/problem";
import { meQuery, useMe } from "../../app/session";
import { changesOf } from "../../components/changes";
import { ChangedValues, Conflict } from "../../components/Conflict";
import { ErrorAlert } from "../../components/ErrorAlert";
import { FormDialog } from "../../components/FormDialog";
import { Loaded } from "../../components/Loaded";
import { text } from "../../text/en";
import { usersText } from "../../text/users";

const { form } = usersText;

const FIELDS = [
  [form.role, (user: User) => user.role],
  [form.fullName, (user: User) => user.full_name],
  [form.email, (user: User) => user.email],
  [form.disabled, (user: User) => (user.disabled ? "yes" : "no")],
] as const;

/** Edits a user's details and role, based on the version loaded when the dialog opened. */
export function EditUserDialog({ username, onClose }: { username: string; onClose: () => void }) {
  const query = useQuery(userQuery(username));
  if (query.data) return <EditUserForm user={query.data.document} onClose={onClose} />;
  return (
    <Modal
      opened
      onClose={onClose}
      title={usersText.editTitle(username)}
      closeButtonProps={{ "aria-label": text.action.close }}
    >
      <Loaded query={query}>{() => null}</Loaded>
    </Modal>
  );
}

function EditUserForm({ user, onClose }: { user: User; onClose: () => void }) {
  const client = useQueryClient();
  const me = useMe();
  const [original, setOriginal] = useState(user);
  const [edited, setEdited] = useState(user);
  const [theirs, setTheirs] = useState<User>();
  const save = useMutation({
    mutationFn: (etag: string) =>
      updateUser(edited.username, etag, {
        role: edited.role,
        full_name: edited.full_name,
        email: edited.email,
        disabled: edited.disabled,
      }),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: ["users"] });
      if (edited.username === me.username) await client.invalidateQueries({ queryKey: meQuery.queryKey });
      notifications.show({ message: usersText.done.changed(edited.username), color: "teal" });
      onClose();
    },
    onError: async (error) => {
      if (!asProblem(error).isConflict) return;
      setTheirs((await client.query(userQuery(edited.username))).document);
    },
  });
  const change = (part: Partial<User>) => setEdited((before) => ({ ...before, ...part }));
  const acceptTheirs = () => {
    if (!theirs) return;
    setOriginal(theirs);
    setEdited(theirs);
    setTheirs(undefined);
    save.reset();
  };
  return (
    <FormDialog
      title={usersText.editTitle(user.username)}
      submit={text.action.save}
      pending={save.isPending}
      onSubmit={() => save.mutate(original.etag)}
      onClose={onClose}
    >
      {edited.username === me.username && <Alert color="yellow">{form.self}</Alert>}
      <NativeSelect
        label={form.role}
        data={[...ROLES]}
        data-autofocus
        value={edited.role}
        onChange={(event) => change({ role: event.currentTarget.value as Role })}
      />
      <TextInput
        label={form.fullName}
        maxLength={200}
        autoComplete="off"
        value={edited.full_name}
        onChange={(event) => change({ full_name: event.currentTarget.value })}
      />
      <TextInput
        label={form.email}
        maxLength={200}
        autoComplete="off"
        value={edited.email}
        onChange={(event) => change({ email: event.currentTarget.value })}
      />
      <Checkbox
        label={form.disabled}
        description={form.disabledHint}
        checked={edited.disabled}
        onChange={(event) => change({ disabled: event.currentTarget.checked })}
      />
      {theirs ? (
        <Conflict
          pending={save.isPending}
          onKeepMine={() => save.mutate(theirs.etag)}
          onUseTheirs={acceptTheirs}
        >
          <ChangedValues changes={changesOf(original, theirs, FIELDS)} />
        </Conflict>
      ) : (
        save.error && <ErrorAlert error={save.error} />
      )}
    </FormDialog>
  );
}
