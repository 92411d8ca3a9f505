import { Button, Group, Stack, Text } from "@mantine/core";
import { useRef, type ReactNode } from "react";
import { fieldText as text } from "../../../text/canvasTools";
import { insertField } from "./insertField";

/** Maximum fields shown. The form's inputs autocomplete the rest. */
const MAX_SHOWN = 40;

/** Maximum characters shown per value. */
const MAX_CHARS = 24;

/** Wraps a form with the sample message's fields. Clicking one inserts it into the form. */
export function SampleFields({
  fields,
  children,
}: {
  /** JSON values by path. */
  fields: ReadonlyMap<string, string>;
  children: ReactNode;
}) {
  const form = useRef<HTMLDivElement>(null);
  const last = useRef<Element>(undefined);
  return (
    <>
      {fields.size > 0 && (
        <Stack gap={4} component="section" aria-label={text.title}>
          <Text size="xs" c="dimmed">
            {text.title}
          </Text>
          <Group gap={4}>
            {[...fields].slice(0, MAX_SHOWN).map(([path, value]) => (
              <Button
                key={path}
                size="compact-sm"
                variant="default"
                fw={400}
                title={value.slice(0, 200)}
                // Keep focus in the current input.
                onMouseDown={(event) => event.preventDefault()}
                onClick={() => form.current && insertField(form.current, last.current, path, fields)}
              >
                {path}{" "}
                <Text span size="xs" c="dimmed" ms={4}>
                  {value.length > MAX_CHARS ? `${value.slice(0, MAX_CHARS)}…` : value}
                </Text>
              </Button>
            ))}
          </Group>
        </Stack>
      )}
      <div
        ref={form}
        onFocus={({ target }) => {
          last.current = target;
        }}
      >
        {children}
      </div>
    </>
  );
}
