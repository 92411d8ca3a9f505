import { Button, Group, Input, NativeSelect, PasswordInput, Text, Textarea, TextInput } from "@mantine/core";
import { LosslessNumber } from "lossless-json";
import { useState } from "react";
import { parseExact, printExact, scalar, type Json } from "../format/exact";
import { ServerMessage } from "../components/ServerMessage";
import { connectionText as text } from "../text/connections";
import { useInput, type FieldProps } from "./Field";
import { isStoredSecret, type Choice } from "./schema";

/**
 * A string input that suggests known message fields. An empty value is omitted, so that the default applies.
 */
export function TextField(props: FieldProps) {
  const { props: input, known } = useInput(props);
  const list = `${input.id} known`;
  return (
    <>
      <TextInput
        {...input}
        {...(known.length > 0 ? { list } : {})}
        autoComplete="off"
        value={scalar(props.value)}
        onChange={(event) => props.onChange(event.currentTarget.value || undefined)}
      />
      {known.length > 0 && (
        <datalist id={list}>
          {known.map((each) => (
            <option key={each} value={each} />
          ))}
        </datalist>
      )}
    </>
  );
}

/** A multi-line input that preserves every character. */
export function ScriptField(props: FieldProps) {
  const { props: input } = useInput(props);
  return (
    <Textarea
      {...input}
      autosize
      minRows={6}
      maxRows={24}
      spellCheck={false}
      styles={{ input: { fontFamily: "var(--mantine-font-family-monospace)" } }}
      value={scalar(props.value)}
      onChange={(event) => props.onChange(event.currentTarget.value || undefined)}
    />
  );
}

/** Parses input as JSON, falling back to a plain string. */
export function readLiteral(typed: string): Json | undefined {
  if (typed.trim() === "") return undefined;
  try {
    return parseExact(typed);
  } catch {
    return typed;
  }
}

/** Formats a value for input, quoting strings that would otherwise parse as another type. */
export function writeLiteral(value: Json | undefined): string {
  if (value === undefined) return "";
  if (value === null) return "null";
  if (typeof value !== "string") return scalar(value);
  return readLiteral(value) === value ? value : JSON.stringify(value);
}

/**
 * An input for any value. Numbers, booleans, `null`, arrays and objects are parsed; anything else is a
 * string.
 */
export function LiteralField(props: FieldProps) {
  const { props: input } = useInput(props);
  const [typed, setTyped] = useState(() => writeLiteral(props.value));
  return (
    <TextInput
      {...input}
      autoComplete="off"
      value={typed}
      onChange={(event) => {
        setTyped(event.currentTarget.value);
        props.onChange(readLiteral(event.currentTarget.value));
      }}
    />
  );
}

/** Parses a number without losing digits. References such as `${env:PORT}` are preserved. */
export function readNumber(typed: string): Json | undefined {
  const trimmed = typed.trim();
  if (trimmed === "") return undefined;
  return /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/.test(trimmed) ? new LosslessNumber(trimmed) : typed;
}

export function NumberField({ whole, ...props }: FieldProps & { whole: boolean }) {
  const { props: input } = useInput(props);
  return (
    <TextInput
      {...input}
      inputMode={whole ? "numeric" : "decimal"}
      autoComplete="off"
      value={scalar(props.value)}
      onChange={(event) => props.onChange(readNumber(event.currentTarget.value))}
    />
  );
}

/** Yes, no or default. The third state keeps the form from writing the default into the document. */
export function BooleanField(props: FieldProps) {
  const { props: input, schema } = useInput(props);
  const byDefault = typeof schema.default === "boolean" ? (schema.default ? "yes" : "no") : undefined;
  const unset = byDefault ? text.flag.default(text.flag[byDefault]) : text.flag.unset;
  return (
    <NativeSelect
      {...input}
      value={scalar(props.value)}
      onChange={(event) => {
        const chosen = event.currentTarget.value;
        props.onChange(chosen === "" ? undefined : chosen === "true");
      }}
      data={[
        { value: "", label: unset },
        { value: "true", label: text.flag.yes },
        { value: "false", label: text.flag.no },
      ]}
    />
  );
}

/** An enum input. An unknown current value is shown too. */
export function ChoiceField({ choices, ...props }: FieldProps & { choices: readonly Choice[] }) {
  const { props: input, schema } = useInput(props);
  const rawValue = scalar(props.value);
  // The server matches enum values case-insensitively.
  const matchingChoice = choices.find(
    (choice) => choice.value.toLowerCase() === rawValue.trim().toLowerCase(),
  );
  const value = matchingChoice?.value ?? rawValue;
  const isKnown = value === "" || choices.some((choice) => choice.value === value);
  const unset = schema.default == null ? text.flag.unset : text.flag.default(scalar(schema.default));
  const chosen = choices.find((choice) => choice.value === (value || scalar(schema.default)));
  return (
    <div>
      <NativeSelect
        {...input}
        value={value}
        onChange={(event) => props.onChange(event.currentTarget.value || undefined)}
        data={[
          { value: "", label: unset },
          ...choices.map(({ value: each, label = each }) => ({ value: each, label })),
          ...(isKnown ? [] : [{ value, label: value }]),
        ]}
      />
      {chosen?.description && !chosen.description.includes(`\`${chosen.value}\`.`) && (
        <Text size="xs" c="dimmed" mt={4}>
          <ServerMessage>{`${chosen.value}: ${chosen.description}`}</ServerMessage>
        </Text>
      )}
    </div>
  );
}

/**
 * A secret input that shows whether a value is set, never the value. The stored marker is sent back until the
 * user types a new value, so an empty input never erases the secret. References are not secret and are shown
 * in full.
 */
export function SecretField(props: FieldProps) {
  const { props: input, readOnly } = useInput(props);
  const { value, onChange, label } = props;
  const [storedSecret] = useState<Json | undefined>(() =>
    // Only a stored secret can be marked for removal.
    value === null ? { $secret: "set" } : isStoredSecret(value) ? value : undefined,
  );
  const [replacing, setReplacing] = useState(false);
  // After a button press, focus moves to the control that replaces it.
  const [isHere, setHere] = useState(false);
  const replace = () => {
    setHere(true);
    setReplacing(true);
  };
  const put = (next: Json | undefined) => {
    setHere(true);
    setReplacing(false);
    onChange(next);
  };
  const removed = storedSecret !== undefined && value === null;
  if ((isStoredSecret(value) && !replacing) || removed) {
    return (
      <Input.Wrapper
        id={input.id}
        label={input.label}
        description={input.description}
        error={input.error}
        labelElement="div"
      >
        <Group gap="xs" mt={4}>
          <Text size="sm">{removed ? text.secret.removed : text.secret.set}</Text>
          {!readOnly && !removed && (
            <Small label={label} isNext={isHere} onClick={replace}>
              {text.secret.replace}
            </Small>
          )}
          {!readOnly && (
            <Small
              label={label}
              isNext={isHere && removed}
              onClick={() => put(removed ? storedSecret : null)}
            >
              {removed ? text.secret.keep : text.secret.remove}
            </Small>
          )}
        </Group>
      </Input.Wrapper>
    );
  }
  const shown = isStoredSecret(value) ? "" : scalar(value);
  return (
    <div>
      <PasswordInput
        {...input}
        {...(/^\$\{(env|file):/.test(shown) ? { visible: true } : {})}
        placeholder={text.optional}
        autoComplete="new-password"
        autoFocus={isHere}
        visibilityToggleButtonProps={{ "aria-label": `${text.secret.show}: ${label}`, tabIndex: 0 }}
        value={shown}
        onChange={(event) => onChange(event.currentTarget.value || storedSecret)}
      />
      <Group gap="xs" mt={4}>
        <Text size="xs" c="dimmed">
          <ServerMessage>{text.secret.hint}</ServerMessage>
        </Text>
        {storedSecret !== undefined && (
          <Small label={label} onClick={() => put(storedSecret)}>
            {text.secret.keep}
          </Small>
        )}
      </Group>
    </div>
  );
}

/** A small button whose accessible name includes its field's label. */
function Small({
  label,
  isNext = false,
  onClick,
  children,
}: {
  label: string;
  /** Focused on mount. */
  isNext?: boolean;
  onClick: () => void;
  children: string;
}) {
  return (
    <Button
      size="compact-xs"
      variant="default"
      autoFocus={isNext}
      onClick={onClick}
      aria-label={`${children}: ${label}`}
    >
      {children}
    </Button>
  );
}

/**
 * A JSON fallback for values without a dedicated input. Invalid text stays in the input and is not applied.
 */
export function JsonField(props: FieldProps) {
  const { props: input } = useInput(props);
  const [typed, setTyped] = useState(() => (props.value === undefined ? "" : printExact(props.value)));
  const [error, setError] = useState<string>();
  return (
    <Textarea
      {...input}
      autosize
      minRows={2}
      maxRows={16}
      styles={{ input: { fontFamily: "var(--mantine-font-family-monospace)" } }}
      error={error ?? input.error}
      value={typed}
      onChange={(event) => {
        const next = event.currentTarget.value;
        setTyped(next);
        try {
          props.onChange(next.trim() === "" ? undefined : parseExact(next));
          setError(undefined);
        } catch (thrown) {
          setError(thrown instanceof Error ? thrown.message : String(thrown));
        }
      }}
    />
  );
}
