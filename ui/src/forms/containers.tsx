import { ActionIcon, Box, Button, Group, NativeSelect, Stack, Text, TextInput } from "@mantine/core";
import { IconPlus, IconTrash } from "@tabler/icons-react";
import { Fragment, useContext, useState } from "react";
import { isObject, member, scalar, type Json } from "../format/exact";
import { childPointer } from "../format/jsonLocation";
import { connectionText as text } from "../text/connections";
import { Field, FormContext, FieldGroup, type FieldProps } from "./Field";
import { Fold } from "./Fold";
import { labelOf } from "./labels";
import {
  isStoredSecret,
  kindOf,
  resolveSchema,
  unknownKeys,
  withMember,
  type Schema,
  type Variant,
} from "./schema";

/** An object's fields: required and common ones first, advanced ones collapsed. */
export function ObjectField({ schema: rawSchema, pointer, value, onChange }: FieldProps) {
  const { root, problems, note } = useContext(FormContext);
  const schema = resolveSchema(root, rawSchema);
  const members = Object.entries(schema.properties ?? {}).filter(([, property]) => !property["x-hidden"]);
  const advanced = members.filter(([, property]) => property["x-advanced"]);
  const common = members.filter(([, property]) => !property["x-advanced"]);
  const hasAdvancedValues = advanced.some(
    ([name]) =>
      member(value, name) !== undefined ||
      problems.some((problem) => problem.pointer.startsWith(childPointer(pointer, name))),
  );
  const unknown = unknownKeys(root, rawSchema, value);
  const field = ([name, property]: [string, Schema]) => (
    <Fragment key={name}>
      <Field
        schema={property}
        label={labelOf(name)}
        pointer={childPointer(pointer, name)}
        value={member(value, name)}
        onChange={(next) => onChange(withMember(value, name, next))}
        required={schema.required?.includes(name)}
      />
      {note?.pointer === childPointer(pointer, name) && note.content}
    </Fragment>
  );
  return (
    <Stack gap="sm">
      {schema["x-row"] ? (
        <Group gap="xs" align="flex-start">
          {common.map((item) => (
            <Box key={item[0]} style={{ flex: "1 1 180px", minWidth: 0 }}>
              {field(item)}
            </Box>
          ))}
        </Group>
      ) : (
        common.map(field)
      )}
      {advanced.length > 0 && (
        <Fold
          label={text.advanced(0)}
          reveal={hasAdvancedValues}
          pointers={advanced.map(([name]) => childPointer(pointer, name))}
        >
          {advanced.map(field)}
        </Fold>
      )}
      {unknown.length > 0 && (
        <Text size="xs" c="dimmed">
          {text.unknownKeys(unknown.join(", "))}
        </Text>
      )}
    </Stack>
  );
}

/** An array of values. */
export function ListField({ items, ...props }: FieldProps & { items: Schema }) {
  const { root, readOnly } = useContext(FormContext);
  const { value, onChange, pointer, schema } = props;
  const emptyItem = kindOf(root, items).kind === "object" ? {} : "";
  const currentItems = Array.isArray(value) ? value : [];
  // A non-empty array starts with one blank item.
  const list = currentItems.length === 0 && resolveSchema(root, schema).minItems ? [emptyItem] : currentItems;
  const set = (next: Json[]) => onChange(next.length === 0 ? undefined : next);
  // Inputs hold their own text, so removing an item remounts those after it.
  const [removed, setRemoved] = useState(0);
  return (
    <FieldGroup {...props}>
      <Stack gap="xs">
        {list.map((item, index) => (
          <Group key={`${removed} ${index}`} gap="xs" align="flex-end" wrap="nowrap">
            <Box style={{ flex: 1, minWidth: 0 }}>
              <Field
                schema={items}
                label={text.list.item(index + 1)}
                pointer={childPointer(pointer, index)}
                value={item}
                onChange={(next) => set(list.with(index, next ?? emptyItem))}
              />
            </Box>
            {!readOnly && (
              <ActionIcon
                variant="subtle"
                color="red"
                size="lg"
                aria-label={text.list.remove(`${props.label} ${index + 1}`)}
                onClick={() => {
                  setRemoved(removed + 1);
                  set(list.toSpliced(index, 1));
                }}
              >
                <IconTrash size={16} />
              </ActionIcon>
            )}
          </Group>
        ))}
        {!readOnly && <Add label={props.label} onClick={() => set([...list, emptyItem])} />}
      </Stack>
    </FieldGroup>
  );
}

function Add({ label, onClick }: { label: string; onClick: () => void }) {
  return (
    <Group>
      <Button
        size="compact-sm"
        variant="default"
        leftSection={<IconPlus size={14} />}
        aria-label={`${text.list.add}: ${label}`}
        onClick={onClick}
      >
        {text.list.add}
      </Button>
    </Group>
  );
}

/** A map entry. Its React key is stable when other rows are removed, because inputs hold their own text. */
interface Row {
  readonly key: number;
  readonly name: string;
  readonly value: Json | undefined;
}

/** A map with user-defined keys. Duplicates are allowed while typing; the last one wins. */
export function MapField({ values, ...props }: FieldProps & { values: Schema }) {
  const { root, readOnly } = useContext(FormContext);
  const { value, onChange, pointer, schema } = props;
  const [initial] = useState(() => (isObject(value) ? value : {}));
  const [rows, setRows] = useState<readonly Row[]>(() => {
    const initialEntries = Object.entries(initial).filter(([, property]) => property !== null);
    if (initialEntries.length === 0 && resolveSchema(root, schema).minProperties)
      return [{ key: 0, name: "", value: undefined }];
    return initialEntries.map(([name, property], key) => ({ key, name, value: property }));
  });
  const set = (next: readonly Row[]) => {
    setRows(next);
    const entries = next.filter((row) => row.name !== "").map((row) => [row.name, row.value ?? ""] as const);
    // The server keeps omitted secrets, so a removal must be explicit.
    const removedKeys = Object.keys(initial).filter(
      (name) => initial[name] === null || isStoredSecret(initial[name]),
    );
    const all = {
      ...Object.fromEntries(removedKeys.map((name) => [name, null])),
      ...Object.fromEntries(entries),
    };
    onChange(Object.keys(all).length === 0 ? undefined : all);
  };
  const more = () => {
    const key = 1 + rows.reduce((max, row) => Math.max(max, row.key), -1);
    setRows([...rows, { key, name: "", value: undefined }]);
  };
  if (typeof value === "string") {
    return <TextRow {...props} />;
  }
  return (
    <FieldGroup {...props}>
      <Stack gap="xs">
        {rows.map(({ key, name, value: property }, index) => (
          <Group key={key} gap="xs" align="flex-start" wrap="nowrap">
            <TextInput
              label={text.map.name}
              autoComplete="off"
              data-takes="name"
              disabled={readOnly}
              value={name}
              onChange={(event) =>
                set(rows.with(index, { key, name: event.currentTarget.value, value: property }))
              }
              style={{ flex: 1, minWidth: 0 }}
            />
            <Box style={{ flex: 2, minWidth: 0 }}>
              <Field
                schema={values}
                label={text.map.value}
                pointer={childPointer(pointer, name)}
                value={property}
                onChange={(next) => set(rows.with(index, { key, name, value: next }))}
              />
            </Box>
            {!readOnly && (
              <ActionIcon
                variant="subtle"
                color="red"
                size="lg"
                mt={24}
                aria-label={text.list.remove(`${props.label} ${name || index + 1}`)}
                onClick={() => set(rows.toSpliced(index, 1))}
              >
                <IconTrash size={16} />
              </ActionIcon>
            )}
          </Group>
        ))}
        {!readOnly && <Add label={props.label} onClick={more} />}
      </Stack>
    </FieldGroup>
  );
}

/** A map written as a single string stays a string. */
function TextRow(props: FieldProps) {
  return <Field {...props} schema={{ ...props.schema, type: "string", additionalProperties: false }} />;
}

/** A tagged union: the variant selector, then its fields. */
export function VariantsField({
  discriminator,
  variants,
  ...props
}: FieldProps & { discriminator: string; variants: readonly Variant[] }) {
  const { readOnly } = useContext(FormContext);
  const { value, onChange, pointer } = props;
  const selected = variants.find((variant) => variant.value === scalar(member(value, discriminator)));
  return (
    <Stack gap="sm">
      <NativeSelect
        id={childPointer(pointer, discriminator)}
        label={labelOf(discriminator)}
        disabled={readOnly}
        value={selected?.value ?? ""}
        onChange={(event) =>
          onChange(
            event.currentTarget.value === "" ? undefined : { [discriminator]: event.currentTarget.value },
          )
        }
        data={[
          { value: "", label: text.flag.unset },
          ...variants.map((variant) => ({ value: variant.value, label: variant.value })),
        ]}
      />
      {selected && (
        <ObjectField
          {...props}
          key={selected.value}
          schema={withConstant(selected.schema, discriminator, selected.value)}
        />
      )}
    </Stack>
  );
}

/** The discriminator is a known field, but has its own input above. */
function withConstant(schema: Schema, discriminator: string, value: string): Schema {
  const hidden: Schema = { const: value, "x-hidden": true };
  return { ...schema, properties: { ...schema.properties, [discriminator]: hidden } };
}
