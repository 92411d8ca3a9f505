import { Button, Group, Text } from "@mantine/core";
import { useState } from "react";
import { grouped } from "../../format/numbers";
import { CodeText } from "../../components/code/CodeText";
import { deadLetterText as strings } from "../../text/deadLetters";
import { chunkAt, SHOWN_MAX } from "./payload";

interface Props {
  label: string;
  text: string;
  readOnly: boolean;
  focused: boolean;
  onChange: (text: string) => void;
}

const rangeAt = (text: string, from: number) => {
  const { before, after } = chunkAt(text, from);
  return { from: before.length, remaining: after.length };
};

/** Shows and edits a text of any length, one chunk at a time. */
export function LongText({ label, text, readOnly, focused, onChange }: Props) {
  const [{ from, remaining }, setRange] = useState(() => rangeAt(text, 0));
  const end = text.length - remaining;
  const isChunked = from > 0 || remaining > 0;
  return (
    <>
      <CodeText
        key={from}
        label={label}
        initial={text.slice(from, end)}
        readOnly={readOnly}
        autoFocus={focused}
        onChange={(chunk) => onChange(text.slice(0, from) + chunk + text.slice(end))}
      />
      {isChunked && (
        <Group gap="xs">
          <Text size="sm" role="status">
            {strings.chunkRange(grouped(from + 1), grouped(end), grouped(text.length))}
          </Text>
          <Button
            size="compact-sm"
            variant="default"
            disabled={from === 0}
            onClick={() => setRange(rangeAt(text, Math.max(0, from - SHOWN_MAX)))}
          >
            {strings.previousChunk}
          </Button>
          <Button
            size="compact-sm"
            variant="default"
            disabled={remaining === 0}
            onClick={() => setRange(rangeAt(text, end))}
          >
            {strings.nextChunk}
          </Button>
        </Group>
      )}
    </>
  );
}
