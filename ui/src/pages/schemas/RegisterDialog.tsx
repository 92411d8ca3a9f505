import { NativeSelect, Textarea, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { COMPATIBILITIES, registerSchema, SCHEMA_TYPES, type SchemaView } from "../../api/schemas";
import { ErrorAlert } from "../../components/ErrorAlert";
import { FormDialog } from "../../components/FormDialog";
import { schemaText as text } from "../../text/schemas";

/** Registers a schema or a new version. */
export function RegisterDialog({
  before,
  onDone,
  onClose,
}: {
  /** The schema to add a version to. */
  before?: SchemaView;
  onDone: (id: string) => void;
  onClose: () => void;
}) {
  const client = useQueryClient();
  const [name, setName] = useState(before?.id ?? "");
  const [type, setType] = useState(before?.type ?? "json");
  const [schema, setSchema] = useState(before?.schema ?? "");
  const [owner, setOwner] = useState(before?.owner ?? "");
  const [compatibility, setCompatibility] = useState(before?.compatibility ?? "backward");
  const register = useMutation({
    mutationFn: () =>
      registerSchema({ name, type, schema, compatibility, ...(owner === "" ? {} : { owner }) }),
    onSuccess: async ({ id, version }) => {
      await client.invalidateQueries({ queryKey: ["schemas"] });
      notifications.show({ message: text.registered(id, version), color: "teal" });
      onClose();
      onDone(id);
    },
  });
  return (
    <FormDialog
      title={before ? `${text.newVersion}: ${before.id}` : text.register}
      submit={text.save}
      pending={register.isPending}
      size="lg"
      onSubmit={() => register.mutate()}
      onClose={onClose}
    >
      {!before && (
        <TextInput
          label={text.field.name}
          description={text.field.nameHint}
          required
          pattern="[A-Za-z0-9][A-Za-z0-9_.\-]*"
          maxLength={100}
          autoComplete="off"
          data-autofocus
          value={name}
          onChange={(event) => setName(event.currentTarget.value)}
        />
      )}
      <NativeSelect
        label={text.field.type}
        value={type}
        onChange={(event) => setType(event.currentTarget.value)}
        data={SCHEMA_TYPES.map((value) => ({ value, label: text.type[value] }))}
      />
      <Textarea
        label={text.field.text}
        required
        autosize
        minRows={8}
        maxRows={24}
        spellCheck={false}
        styles={{ input: { fontFamily: "var(--mantine-font-family-monospace)" } }}
        value={schema}
        onChange={(event) => setSchema(event.currentTarget.value)}
      />
      <NativeSelect
        label={text.field.compatibility}
        value={compatibility}
        onChange={(event) => setCompatibility(event.currentTarget.value)}
        data={COMPATIBILITIES.map((value) => ({ value, label: text.compatibility[value] }))}
      />
      <TextInput
        label={text.field.owner}
        maxLength={200}
        autoComplete="off"
        value={owner}
        onChange={(event) => setOwner(event.currentTarget.value)}
      />
      {register.error && <ErrorAlert error={register.error} />}
    </FormDialog>
  );
}
