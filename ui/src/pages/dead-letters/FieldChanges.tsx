import { Button, Group, SimpleGrid, Stack, Text, TextInput } from "@mantine/core";
import { parseExact, scalar } from "../../format/exact";
import { transformText as text } from "../../text/deadLetters";
import { unchanged, type FieldEdit } from "./change";

/** Maximum fields shown. */
const MAX_SHOWN = 40;

/** Maximum characters shown per value. */
const MAX_CHARS = 24;

const short = (value: string) => (value.length > MAX_CHARS ? `${value.slice(0, MAX_CHARS)}…` : value);

interface Props {
  /** The example's JSON values, by path. */
  readonly fields: ReadonlyMap<string, string>;
  readonly changes: readonly FieldEdit[];
  readonly onChange: (changes: readonly FieldEdit[]) => void;
}

/**
 * An example's fields. Clicking one lets the user rename it or replace its value in all messages; clicking
 * again cancels.
 */
export function FieldChanges({ fields, changes, onChange }: Props) {
  // Fields that need a JSON pointer cannot be addressed by a VRL path.
  const all = [...fields].filter(([path]) => !path.startsWith("/"));
  if (all.length === 0) return null;
  const toggle = (field: string, original: string) => {
    const rest = changes.filter((change) => change.field !== field);
    onChange(rest.length < changes.length ? rest : [...changes, unchanged(field, original)]);
  };
  const isSelected = (path: string) => changes.some(({ field }) => field === path);
  const set = (field: string, patch: Partial<FieldEdit>) =>
    onChange(changes.map((change) => (change.field === field ? { ...change, ...patch } : change)));
  return (
    <Stack gap={6} component="section" aria-label={text.fields}>
      <Text size="sm" fw={500}>
        {text.fields}
      </Text>
      <Group gap={4}>
        {all.slice(0, MAX_SHOWN).map(([path, value]) => (
          <Button
            key={path}
            size="compact-sm"
            variant={isSelected(path) ? "light" : "default"}
            fw={400}
            title={value.slice(0, 200)}
            aria-pressed={isSelected(path)}
            onClick={() => toggle(path, value)}
          >
            {path}{" "}
            <Text span size="xs" ms={4} {...(isSelected(path) ? {} : { c: "dimmed" })}>
              {short(value)}
            </Text>
          </Button>
        ))}
      </Group>
      {all.length > MAX_SHOWN && (
        <Text size="xs" c="dimmed">
          {text.more(all.length - MAX_SHOWN)}
        </Text>
      )}
      {changes.map(({ field, original, name, value }) => (
        <SimpleGrid key={field} cols={{ base: 1, sm: 2 }} spacing="sm" verticalSpacing={6}>
          <TextInput
            label={text.name(field)}
            autoComplete="off"
            spellCheck={false}
            autoFocus
            onFocus={(event) => event.currentTarget.select()}
            value={name}
            onChange={(event) => set(field, { name: event.currentTarget.value })}
          />
          <TextInput
            label={text.value(short(scalar(parseExact(original))))}
            autoComplete="off"
            spellCheck={false}
            onFocus={(event) => event.currentTarget.select()}
            value={value}
            onChange={(event) => set(field, { value: event.currentTarget.value })}
          />
        </SimpleGrid>
      ))}
    </Stack>
  );
}
