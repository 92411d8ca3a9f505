import { Text, UnstyledButton } from "@mantine/core";
import { memo } from "react";
import { useZone } from "../../../app/clock";
import { clock } from "../../../format/time";
import { liveText } from "../../../text/live";
import type { Row } from "./sample";
import classes from "./tap.module.css";

const text = liveText.tap;

/** Maximum payload characters per row. Clicking a row shows the rest. */
const LINE_CHARS_MAX = 300;

/** The tapped messages. `onReadingChange` reports when hover or focus enters or leaves the list. */
export function Rows({
  rows,
  onOpen,
  onReadingChange,
}: {
  rows: readonly Row[];
  onOpen: (row: Row) => void;
  onReadingChange: (isReading: boolean) => void;
}) {
  return (
    <ul
      className={classes["rows"]}
      aria-label={text.rows}
      onPointerEnter={() => onReadingChange(true)}
      onPointerLeave={(event) => onReadingChange(event.currentTarget.contains(document.activeElement))}
      onFocus={() => onReadingChange(true)}
      onBlur={(event) => onReadingChange(event.currentTarget.matches(":hover"))}
    >
      {rows.map((row) => (
        <Line key={row.seq} row={row} onOpen={onOpen} />
      ))}
    </ul>
  );
}

const Line = memo(function Line({ row, onOpen }: { row: Row; onOpen: (row: Row) => void }) {
  const zone = useZone((state) => state.zone);
  const { message, at_ms: atMs } = row;
  return (
    <li>
      <UnstyledButton className={classes["row"] ?? ""} onClick={() => onOpen(row)} data-message={message.id}>
        <Text span size="xs" c="dimmed">
          {clock(atMs, zone)} {message.operation === "event" ? "" : message.operation} {message.id}
        </Text>
        <Text span size="xs" ff="monospace" truncate display="block">
          {message.payload.slice(0, LINE_CHARS_MAX)}
        </Text>
      </UnstyledButton>
    </li>
  );
});
