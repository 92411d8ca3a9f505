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
  [form.role, (person: User) => person.role],
  [form.fullName, (person: User) => person.full_name],
  [form.email, (person: User) => person.email],
  [form.disabled, (person: User) => (person.disabled ? "yes" : "no")],
] as const;

/** Edits a user's details and role, based on the version loaded when the dialog opened. */
export function EditUserDialog({ who, onClose }: { who: string; onClose: () => void }) {
  const query = useQuery(userQuery(who));
  if (query.data) return <ChangeForm person={query.data.document} onClose={onClose} />;
  return (
    <Modal
      opened
      onClose={onClose}
      title={usersText.changeTitle(who)}
      closeButtonProps={{ "aria-label": text.action.close }}
    >
      <Loaded query={query}>{() => null}</Loaded>
    </Modal>
  );
}

function ChangeForm({ person, onClose }: { person: User; onClose: () => void }) {
  const client = useQueryClient();
  const me = useMe();
  const [began, setBegan] = useState(person);
  const [mine, setMine] = useState(person);
  const [theirs, setTheirs] = useState<User>();
  const save = useMutation({
    mutationFn: (etag: string) =>
      updateUser(mine.username, etag, {
        role: mine.role,
        full_name: mine.full_name,
        email: mine.email,
        disabled: mine.disabled,
      }),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: ["users"] });
      if (mine.username === me.username) await client.invalidateQueries({ queryKey: meQuery.queryKey });
      notifications.show({ message: usersText.done.changed(mine.username), color: "teal" });
      onClose();
    },
    onError: async (error) => {
      if (!asProblem(error).isConflict) return;
      setTheirs((await client.query(userQuery(mine.username))).document);
    },
  });
  const change = (part: Partial<User>) => setMine((before) => ({ ...before, ...part }));
  const take = () => {
    if (!theirs) return;
    setBegan(theirs);
    setMine(theirs);
    setTheirs(undefined);
    save.reset();
  };
  return (
    <FormDialog
      title={usersText.changeTitle(person.username)}
      submit={text.action.save}
      pending={save.isPending}
      onSubmit={() => save.mutate(began.etag)}
      onClose={onClose}
    >
      {mine.username === me.username && <Alert color="yellow">{form.self}</Alert>}
      <NativeSelect
        label={form.role}
        data={[...ROLES]}
        data-autofocus
        value={mine.role}
        onChange={(event) => change({ role: event.currentTarget.value as Role })}
      />
      <TextInput
        label={form.fullName}
        maxLength={200}
        autoComplete="off"
        value={mine.full_name}
        onChange={(event) => change({ full_name: event.currentTarget.value })}
      />
      <TextInput
        label={form.email}
        maxLength={200}
        autoComplete="off"
        value={mine.email}
        onChange={(event) => change({ email: event.currentTarget.value })}
      />
      <Checkbox
        label={form.disabled}
        description={form.disabledHint}
        checked={mine.disabled}
        onChange={(event) => change({ disabled: event.currentTarget.checked })}
      />
      {theirs ? (
        <Conflict pending={save.isPending} onKeep={() => save.mutate(theirs.etag)} onTake={take}>
          <ChangedValues changes={changesOf(began, theirs, FIELDS)} />
        </Conflict>
      ) : (
        save.error && <ErrorAlert error={save.error} />
      )}
    </FormDialog>
  );
}
