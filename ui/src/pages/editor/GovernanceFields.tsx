import { Fieldset, NativeSelect, Stack, Text, Textarea, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ProblemAt } from "../../api/problem";
import { schemasQuery, SCHEMA_TYPES } from "../../api/schemas";
import { governanceOf, type Governance } from "../../editor/governance";
import type { JsonObject } from "../../format/exact";
import { ServerMessage } from "../../components/ServerMessage";
import { governanceText as text, schemaText } from "../../text/schemas";

/** Maximum registered schemas offered. */
const OPTIONS_LIMIT = { page: 1, limit: 200 } as const;

/** The schema that the workflow's messages are validated against. */
export function GovernanceFields({
  document,
  problems,
  readOnly,
  onChange,
}: {
  document: JsonObject;
  problems: readonly ProblemAt[];
  readOnly: boolean;
  onChange: (next: Governance) => void;
}) {
  const governance = governanceOf(document);
  const change = (part: Partial<Governance>) => onChange({ ...governance, ...part });
  const input = (pointer: string) => {
    const errors = problems.filter((problem) => problem.pointer === pointer && !problem.warning);
    const error =
      errors.length > 0 ? (
        <ServerMessage>{errors.map(({ message }) => message).join("; ")}</ServerMessage>
      ) : undefined;
    return { id: pointer, disabled: readOnly, error };
  };
  return (
    <Fieldset legend={text.title} p="sm">
      <Stack gap="sm">
        <Text size="xs" c="dimmed">
          {text.hint}
        </Text>
        <NativeSelect
          {...input("/schema_type")}
          label={text.type}
          value={governance.type}
          onChange={(event) => change({ type: event.currentTarget.value, schema: "", version: "" })}
          data={[
            { value: "", label: text.unset },
            ...SCHEMA_TYPES.map((value) => ({ value, label: schemaText.type[value] })),
            { value: "registry", label: text.registry },
          ]}
        />
        {governance.type === "registry" && (
          <RegisteredSchemaFields governance={governance} input={input("/schema")} onChange={change} />
        )}
        {governance.type !== "" && governance.type !== "registry" && (
          <Textarea
            {...input("/schema")}
            label={text.definition}
            required
            autosize
            minRows={6}
            maxRows={20}
            spellCheck={false}
            styles={{ input: { fontFamily: "var(--mantine-font-family-monospace)" } }}
            value={governance.schema}
            onChange={(event) => change({ schema: event.currentTarget.value })}
          />
        )}
        {governance.type === "protobuf" && (
          <TextInput
            {...input("/schema_message")}
            label={text.message}
            description={text.messageHint}
            autoComplete="off"
            value={governance.message}
            onChange={(event) => change({ message: event.currentTarget.value })}
          />
        )}
        {governance.type !== "" && (
          <NativeSelect
            {...input("/schema_drift")}
            label={text.drift}
            value={governance.drift || "dead_letter"}
            onChange={(event) => change({ drift: event.currentTarget.value })}
            data={(["dead_letter", "halt", "accept"] as const).map((value) => ({
              value,
              label: text[value].replaceAll("`", ""),
            }))}
          />
        )}
      </Stack>
    </Fieldset>
  );
}

function RegisteredSchemaFields({
  governance,
  input,
  onChange,
}: {
  governance: Governance;
  input: object;
  onChange: (part: Partial<Governance>) => void;
}) {
  const { data: schemas } = useQuery(schemasQuery(OPTIONS_LIMIT));
  const names = schemas?.data.map(({ id }) => id) ?? [];
  const selected = schemas?.data.find(({ id }) => id === governance.schema);
  const versions = Array.from(
    { length: selected?.version ?? 0 },
    (_, index) => `${(selected?.version ?? 0) - index}`,
  );
  return (
    <>
      <NativeSelect
        {...input}
        label={text.name}
        value={governance.schema}
        onChange={(event) => onChange({ schema: event.currentTarget.value, version: "" })}
        data={[
          { value: "", label: text.choose },
          ...names,
          ...(governance.schema === "" || names.includes(governance.schema) ? [] : [governance.schema]),
        ]}
      />
      {selected && (
        <NativeSelect
          label={text.version}
          value={governance.version}
          onChange={(event) => onChange({ version: event.currentTarget.value })}
          data={[{ value: "", label: text.latest(selected.version) }, ...versions]}
        />
      )}
    </>
  );
}
