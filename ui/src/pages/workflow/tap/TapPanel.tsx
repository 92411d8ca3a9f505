import { Alert, Button, Group, Stack, Text, TextInput } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import { useEffect, useState } from "react";
import { useNow } from "../../../app/clock";
import type { GraphEdge } from "../../../editor/graph";
import { count, rate } from "../../../format/numbers";
import { formatDuration } from "../../../format/time";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { liveText } from "../../../text/live";
import { rates, type Row, type Tap } from "./sample";
import { Rows } from "./Rows";
import { useTap } from "./useTap";

const text = liveText.tap;

/** A live sample of an edge's messages. It ends when the panel closes, or after ten minutes. */
export function TapPanel({
  workflow,
  edge,
  contains,
  isTracing,
  onContains,
  onOpen,
}: {
  workflow: string;
  edge: GraphEdge;
  contains: string | undefined;
  /** A message is being traced, so the list is paused. */
  isTracing: boolean;
  onContains: (text: string | undefined) => void;
  onOpen: (row: Row) => void;
}) {
  const { tap, isOpen, error, freeze, restart } = useTap(workflow, edge.id, contains);
  const [isPaused, setPaused] = useState(false);
  const [isReading, setReading] = useState(false);
  useEffect(() => freeze(isPaused || isReading || isTracing), [freeze, isPaused, isReading, isTracing]);
  return (
    <Stack gap="xs">
      <Filter value={contains} onChange={onContains} />
      <Group gap="xs">
        <Button size="xs" variant={isPaused ? "filled" : "default"} onClick={() => setPaused(!isPaused)}>
          {isPaused ? text.resume : text.pause}
        </Button>
        <Text size="sm" role="status">
          {tap.isFrozen ? (isPaused ? text.paused : text.autoPaused) : ""}{" "}
          {tap.buffered.length > 0 && text.newCount(count(tap.buffered.length))}
        </Text>
      </Group>
      {error != null && <ErrorAlert error={error} retry={restart} />}
      {tap.end !== undefined ? (
        <Alert color="blue" p="xs" role="status" data-testid="tap-end">
          <Group gap="xs">
            {text.ended(tap.end)}
            <Button size="xs" variant="light" onClick={restart}>
              {text.reconnect}
            </Button>
          </Group>
        </Alert>
      ) : (
        error == null && <TapRate tap={tap} isOpen={isOpen} />
      )}
      <Rows rows={tap.rows} onOpen={onOpen} onReadingChange={setReading} />
    </Stack>
  );
}

/** Shows the sampling rate, or how long the edge has been idle. */
function TapRate({ tap, isOpen }: { tap: Tap; isOpen: boolean }) {
  const now = useNow();
  const [openedMs] = useState(now);
  const currentRates = rates(tap, now);
  const idleMs = now - (tap.lastMs ?? openedMs);
  const lines = !isOpen
    ? [text.connecting]
    : [
        currentRates && currentRates.seen > 0
          ? text.rates(rate(currentRates.shown), rate(currentRates.seen))
          : "",
        idleMs > 5_000 ? text.idle(formatDuration(idleMs)) : tap.lastMs === undefined ? text.listening : "",
        tap.dropped > 0 ? text.dropped(count(tap.dropped)) : "",
      ];
  return (
    <Text size="sm" c="dimmed" data-testid="tap-heard" mih="1.5em">
      {lines.filter(Boolean).join(" · ")}
    </Text>
  );
}

/** A server-side filter: messages that do not match are not sent. */
function Filter({
  value,
  onChange,
}: {
  value: string | undefined;
  onChange: (text: string | undefined) => void;
}) {
  const [inputText, setInputText] = useState(value ?? "");
  const send = useDebouncedCallback((next: string) => onChange(next === "" ? undefined : next), 400);
  return (
    <TextInput
      label={text.filter}
      size="xs"
      value={inputText}
      maxLength={200}
      onChange={(event) => {
        setInputText(event.currentTarget.value);
        send(event.currentTarget.value);
      }}
    />
  );
}
