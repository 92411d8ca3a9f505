import { Fieldset, NativeSelect, Stack, Text, Textarea, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ProblemAt } from "../../api/problem";
import { schemasQuery, SCHEMA_TYPES } from "../../api/schemas";
import { governanceOf, type Governance } from "../../editor/governance";
import type { JsonObject } from "../../format/exact";
import { ServerMessage } from "../../components/ServerMessage";
import { governanceText as text, schemaText } from "../../text/schemas";

/** Maximum registered schemas offered. */
const OFFERED = { page: 1, limit: 200 } as const;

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
    const own = problems.filter((problem) => problem.pointer === pointer && !problem.warning);
    const error =
      own.length > 0 ? (
        <ServerMessage>{own.map(({ message }) => message).join("; ")}</ServerMessage>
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
            { value: "registry", label: text.kept },
          ]}
        />
        {governance.type === "registry" && (
          <Registered said={governance} input={input("/schema")} onChange={change} />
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

function Registered({
  said,
  input,
  onChange,
}: {
  said: Governance;
  input: object;
  onChange: (part: Partial<Governance>) => void;
}) {
  const { data: schemas } = useQuery(schemasQuery(OFFERED));
  const names = schemas?.data.map(({ id }) => id) ?? [];
  const chosen = schemas?.data.find(({ id }) => id === said.schema);
  const versions = Array.from(
    { length: chosen?.version ?? 0 },
    (_, index) => `${(chosen?.version ?? 0) - index}`,
  );
  return (
    <>
      <NativeSelect
        {...input}
        label={text.name}
        value={said.schema}
        onChange={(event) => onChange({ schema: event.currentTarget.value, version: "" })}
        data={[
          { value: "", label: text.choose },
          ...names,
          ...(said.schema === "" || names.includes(said.schema) ? [] : [said.schema]),
        ]}
      />
      {chosen && (
        <NativeSelect
          label={text.version}
          value={said.version}
          onChange={(event) => onChange({ version: event.currentTarget.value })}
          data={[{ value: "", label: text.latest(chosen.version) }, ...versions]}
        />
      )}
    </>
  );
}
