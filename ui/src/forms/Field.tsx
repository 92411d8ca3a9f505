import { Box, Fieldset, Stack, Text } from "@mantine/core";
import { createContext, useContext, type ReactNode } from "react";
import type { ProblemAt } from "../api/problem";
import { scalar, type Json } from "../format/exact";
import { ServerMessage } from "../components/ServerMessage";
import { connectionText as text } from "../text/connections";
import { Description } from "./Description";
import { fieldErrors } from "./fieldErrors";
import { ListField, MapField, ObjectField, VariantsField } from "./containers";
import {
  BooleanField,
  ChoiceField,
  JsonField,
  LiteralField,
  NumberField,
  ScriptField,
  SecretField,
  TextField,
} from "./scalars";
import { ProgramField } from "./ProgramField";
import { UNITS } from "./quantity";
import { QuantityField } from "./QuantityField";
import { kindOf, resolveSchema, type Schema } from "./schema";

/** Context shared by all fields of a form. */
export interface Form {
  /** The root schema, for resolving references. */
  readonly root: Schema;
  readonly problems: readonly ProblemAt[];
  readonly readOnly: boolean;
  /** Known message fields, for suggestions. */
  readonly fields?: readonly string[];
  /** An extra note to show below the field at a pointer. */
  readonly note?: { readonly pointer: string; readonly content: ReactNode } | undefined;
  /** Custom field renderers, by pointer. */
  readonly customFields?: Readonly<Record<string, (props: FieldProps) => ReactNode>> | undefined;
}

export const FormContext = createContext<Form>({ root: {}, problems: [], readOnly: false });

export interface FieldProps {
  readonly schema: Schema;
  readonly label: string;
  /** The value's JSON pointer, which is also the input's ID. */
  readonly pointer: string;
  readonly value: Json | undefined;
  readonly onChange: (next: Json | undefined) => void;
  readonly required?: boolean | undefined;
}

/** Common input props: label, description and server validation error. */
export function useInput({
  schema: rawSchema,
  label,
  pointer,
  required,
  value,
}: Omit<FieldProps, "value" | "onChange"> & { readonly value?: Json | undefined }) {
  const { root, problems, readOnly, fields } = useContext(FormContext);
  const schema = resolveSchema(root, rawSchema);
  const unit = schema["x-unit"];
  const errors = fieldErrors(problems, { pointer, required, value });
  return {
    schema,
    readOnly,
    suggestions: schema.format === "field" || schema.format === "vrl" ? (fields ?? []) : [],
    props: {
      id: pointer,
      label: unit ? `${label} (${unit})` : label,
      description: schema.description ? <Description>{schema.description}</Description> : undefined,
      placeholder: placeholder(schema),
      required: required ?? false,
      error: errors.length > 0 ? <ServerMessage>{errors.join("; ")}</ServerMessage> : undefined,
      disabled: readOnly,
      // Tells the sample field picker what can be inserted here.
      "data-takes": schema.format,
    },
  };
}

/** The default or an example. It is only a hint and is never written to the document. */
function placeholder(schema: Schema): string {
  if (schema.default != null) return scalar(schema.default);
  const [example] = schema.examples ?? [];
  return example === undefined ? text.optional : text.example(scalar(example));
}

/** The form field for one value. */
export function Field(props: FieldProps) {
  const { customFields } = useContext(FormContext);
  const renderCustom = customFields?.[props.pointer];
  return renderCustom ? renderCustom(props) : <SchemaField {...props} />;
}

/** The default field for a schema. */
export function SchemaField(props: FieldProps) {
  const { root } = useContext(FormContext);
  const kind = kindOf(root, props.schema);
  const units = UNITS[resolveSchema(root, props.schema)["x-unit"] ?? ""];
  if (units && kind.kind === "integer") return <QuantityField {...props} units={units} />;

  switch (kind.kind) {
    case "secret":
      return <SecretField {...props} />;
    case "text":
      return <TextField {...props} />;
    case "program":
      return <ProgramField {...props} />;
    case "script":
      return <ScriptField {...props} />;
    case "literal":
      return <LiteralField {...props} />;
    case "integer":
    case "number":
      return <NumberField {...props} isInteger={kind.kind === "integer"} />;
    case "boolean":
      return <BooleanField {...props} />;
    case "choice":
      return <ChoiceField {...props} choices={kind.choices} />;
    case "list":
      return <ListField {...props} items={kind.items} />;
    case "map":
      return <MapField {...props} values={kind.values} />;
    case "object":
      // A row is one line of a list, and a frame of its own would only narrow it.
      if (props.schema["x-row"]) return <ObjectField {...props} />;
      return (
        <FieldGroup {...props}>
          <ObjectField {...props} />
        </FieldGroup>
      );
    case "variants":
      return (
        <FieldGroup {...props}>
          <VariantsField {...props} discriminator={kind.discriminator} variants={kind.variants} />
        </FieldGroup>
      );
    case "json":
      return <JsonField {...props} />;
  }
}

/** A labeled group of fields. */
export function FieldGroup({ children, ...props }: FieldProps & { children: ReactNode }) {
  const { props: input } = useInput(props);
  return (
    <Fieldset legend={props.label} id={props.pointer} tabIndex={-1} p="sm" miw={0}>
      <Stack gap="sm">
        {input.description && (
          <Text size="xs" c="dimmed">
            {input.description}
          </Text>
        )}
        {input.error && (
          <Text size="xs" c="var(--mantine-color-red-text)" role="alert">
            {input.error}
          </Text>
        )}
        <Box>{children}</Box>
      </Stack>
    </Fieldset>
  );
}
