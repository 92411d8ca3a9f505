import { Alert, Box, Button, Collapse, Paper, Stack, Text, TextInput, Title } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { useMemo } from "react";
import type { Connector, Side } from "../../api/connections";
import type { ProblemAt } from "../../api/problem";
import { databaseFields } from "../../databases/fields";
import { ObjectField } from "../../forms/containers";
import { FormContext } from "../../forms/Field";
import { JsonField } from "../../forms/scalars";
import { withNewDefaults, withMember, type Schema } from "../../forms/schema";
import { newIdOf } from "../../format/connection";
import { member, scalar, type JsonObject } from "../../format/exact";
import { ServerMessage } from "../../components/ServerMessage";
import { connectionText as text } from "../../text/connections";
import { deliverySchema } from "./delivery";
import { DetectedSettings, probedField } from "./DetectedSettings";
import { useReferences } from "./references";

/** The form for a source or sink: name and ID, then the connector's schema fields. */
export function ConnectionForm({
  side,
  connector,
  value,
  onChange,
  problems,
  readOnly,
  isNew,
}: {
  side: Side;
  connector: Connector | undefined;
  value: JsonObject;
  onChange: (next: JsonObject) => void;
  problems: readonly ProblemAt[];
  readOnly: boolean;
  isNew: boolean;
}) {
  const connectorSchema = connector?.schema as Schema | undefined;
  const formSchema = useMemo(
    () => (connectorSchema && isNew ? withNewDefaults(connectorSchema) : connectorSchema),
    [connectorSchema, isNew],
  );
  const schema = useReferences(formSchema, scalar(member(value, "id")));
  const probedPointer = probedField(side, value);
  const note =
    probedPointer === undefined
      ? undefined
      : { pointer: probedPointer, content: <DetectedSettings value={value} /> };
  const customFields = databaseFields(side, connector, value);
  const namedConnection = scalar(member(value, "connection"));
  const delivery = deliverySchema(side, connector);
  const form = { root: schema ?? {}, problems, readOnly, note, customFields };
  const errorAt = (pointer: string) => {
    const error = problems.find((problem) => problem.pointer === pointer && !problem.warning);
    return error && <ServerMessage>{error.message}</ServerMessage>;
  };
  const config = {
    label: text.config,
    pointer: "/config",
    value: member(value, "config"),
    onChange: (next: ReturnType<typeof member>) => onChange(withMember(value, "config", next ?? {})),
  };
  return (
    <FormContext value={form}>
      <Paper withBorder p="md" component={Stack} gap="sm">
        {isNew && (
          <TextInput
            id="/id"
            label={text.id}
            description={text.idHint}
            placeholder={newIdOf(value)}
            autoComplete="off"
            error={errorAt("/id")}
            value={scalar(member(value, "id"))}
            onChange={(event) => onChange(withMember(value, "id", event.currentTarget.value || undefined))}
          />
        )}
        <TextInput
          id="/name"
          label={text.name}
          description={text.nameHint}
          placeholder={text.optional}
          autoComplete="off"
          disabled={readOnly}
          error={errorAt("/name")}
          value={scalar(member(value, "name"))}
          onChange={(event) => onChange(withMember(value, "name", event.currentTarget.value || undefined))}
        />
        <Title order={2}>{text.config}</Title>
        {namedConnection !== "" && <Text size="sm">{text.usesConnection(namedConnection)}</Text>}
        {schema ? (
          <ObjectField {...config} schema={schema} />
        ) : (
          <>
            <Alert color="yellow">{text.unknownConnector(scalar(member(value, "type")))}</Alert>
            <JsonField {...config} schema={{}} />
          </>
        )}
        {delivery && (
          <Delivery
            schema={delivery}
            hint={text.deliveryHint[side]}
            value={value}
            onChange={onChange}
            problems={problems}
          />
        )}
      </Paper>
    </FormContext>
  );
}

/** Delivery settings. Expanded if any is set or invalid. */
function Delivery({
  schema,
  hint,
  value,
  onChange,
  problems,
}: {
  schema: Schema;
  hint: string;
  value: JsonObject;
  onChange: (next: JsonObject) => void;
  problems: readonly ProblemAt[];
}) {
  const names = Object.keys(schema.properties ?? {});
  const touched = names.some(
    (name) =>
      member(value, name) !== undefined || problems.some((problem) => problem.pointer.startsWith(`/${name}`)),
  );
  const [open, toggle] = useDisclosure(touched);
  const shown = Object.fromEntries(Object.entries(value).filter(([name]) => names.includes(name)));
  const applyChange = (next: ReturnType<typeof member>) => {
    const others = Object.entries(value).filter(([name]) => !names.includes(name));
    onChange({ ...Object.fromEntries(others), ...(next as JsonObject | undefined) });
  };
  return (
    <Box data-fold>
      <Button
        variant="subtle"
        size="compact-sm"
        aria-expanded={open || touched}
        onClick={toggle.toggle}
        mb="xs"
      >
        {text.delivery}
      </Button>
      <Collapse expanded={open || touched}>
        <Stack gap="sm">
          <Text size="sm" c="dimmed">
            {hint}
          </Text>
          <ObjectField
            schema={schema}
            label={text.delivery}
            pointer=""
            value={shown}
            onChange={applyChange}
          />
        </Stack>
      </Collapse>
    </Box>
  );
}
