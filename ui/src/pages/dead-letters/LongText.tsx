import { Button, Group, Text } from "@mantine/core";
import { useState } from "react";
import { grouped } from "../../format/numbers";
import { CodeText } from "../../components/code/CodeText";
import { deadLetters as strings } from "../../text/deadLetters";
import { chunkAt, SHOWN_MAX } from "./payload";

interface Props {
  label: string;
  text: string;
  readOnly: boolean;
  focused: boolean;
  onChange: (text: string) => void;
}

const placeOf = (text: string, from: number) => {
  const { before, after } = chunkAt(text, from);
  return { from: before.length, left: after.length };
};

/** Shows and edits a text of any length, one chunk at a time. */
export function LongText({ label, text, readOnly, focused, onChange }: Props) {
  const [{ from, left }, setPlace] = useState(() => placeOf(text, 0));
  const end = text.length - left;
  const isCut = from > 0 || left > 0;
  return (
    <>
      <CodeText
        key={from}
        label={label}
        initial={text.slice(from, end)}
        readOnly={readOnly}
        focused={focused}
        onChange={(piece) => onChange(text.slice(0, from) + piece + text.slice(end))}
      />
      {isCut && (
        <Group gap="xs">
          <Text size="sm" role="status">
            {strings.piece(grouped(from + 1), grouped(end), grouped(text.length))}
          </Text>
          <Button
            size="compact-sm"
            variant="default"
            disabled={from === 0}
            onClick={() => setPlace(placeOf(text, Math.max(0, from - SHOWN_MAX)))}
          >
            {strings.pieceBefore}
          </Button>
          <Button
            size="compact-sm"
            variant="default"
            disabled={left === 0}
            onClick={() => setPlace(placeOf(text, end))}
          >
            {strings.pieceAfter}
          </Button>
        </Group>
      )}
    </>
  );
}
