import { Textarea } from "@mantine/core";
import { useRef, type ReactNode } from "react";
import type { ProblemAt } from "../api/problem";
import { parseExact } from "../format/exact";
import { locate } from "../format/jsonLocation";
import { Problems } from "./Problems";

/** The JSON syntax error in a text, if any. */
export function syntaxError(text: string): string | undefined {
  try {
    parseExact(text);
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** A JSON editor that lists validation errors, each linked to its location. */
export function JsonText({
  label,
  description,
  value,
  onChange,
  readOnly = false,
  error,
  title,
  problems,
}: {
  label: string;
  description?: ReactNode;
  value: string;
  onChange?: (next: string) => void;
  readOnly?: boolean;
  error?: string | undefined;
  title: string;
  problems: readonly ProblemAt[];
}) {
  const textareaRef = useRef<HTMLTextAreaElement>(null);
  const goToPointer = (pointer: string) => {
    const range = locate(value, pointer);
    if (!range || !textareaRef.current) return;
    const { current } = textareaRef;
    current.focus();
    current.setSelectionRange(range.from, range.to);
    const lines = value.split("\n").length;
    current.scrollTop = (current.scrollHeight * (range.line - 3)) / lines;
  };
  return (
    <>
      <Textarea
        ref={textareaRef}
        label={label}
        description={description}
        spellCheck={false}
        autosize
        minRows={12}
        maxRows={32}
        readOnly={readOnly}
        error={error}
        value={value}
        onChange={(event) => onChange?.(event.currentTarget.value)}
        styles={{ input: { fontFamily: "var(--mantine-font-family-monospace)", fontSize: 13 } }}
      />
      <Problems
        title={title}
        problems={problems}
        line={(pointer) => locate(value, pointer)?.line}
        onNavigate={goToPointer}
      />
    </>
  );
}
