import { Button, Checkbox, Group, Modal, Progress, SegmentedControl, Stack, Text } from "@mantine/core";
import { useEffect, useRef, useState } from "react";
import { resendMessages } from "../../../api/messages";
import { asProblem } from "../../../api/problem";
import { useNameOf } from "../../../app/names";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { text as base } from "../../../text/en";
import { messagesText } from "../../../text/messages";
import type { SequenceRange } from "./sequences";

const text = messagesText.resend;

interface Props {
  readonly id: string;
  /** The listed messages. */
  readonly seqs: SequenceRange;
  /** The start of older messages in the same time range, if any. */
  readonly first: number | undefined;
  /** The workflow moved to another node, where these sequence numbers refer to other messages. */
  readonly isMoved: boolean;
  readonly contains: string | undefined;
  readonly sinks: readonly string[];
  readonly onClose: () => void;
}

/** Whether a failed request may still have been executed. */
function mayBeSent(error: unknown): boolean {
  if (error == null) return false;
  const problem = asProblem(error);
  return problem.isUnreachable || problem.status >= 500;
}

/** Resends messages in chunks. If stopped, it reports how many were sent. */
export function ResendDialog({ id, seqs: listed, first, isMoved, contains, sinks, onClose }: Props) {
  const nameOf = useNameOf();
  const [includeOlder, setIncludeOlder] = useState(false);
  const seqs = includeOlder && first !== undefined ? { ...listed, from: first } : listed;
  const [selected, setSelected] = useState<string[]>([...sinks]);
  const [next, setNext] = useState<number>();
  const [sent, setSent] = useState(0);
  const [error, setError] = useState<unknown>();
  const [state, setState] = useState<"idle" | "running" | "ended">("idle");
  const isStopped = useRef(false);
  // Stop when the dialog closes or the workflow moves to another node.
  useEffect(
    () => () => {
      isStopped.current = true;
    },
    [isMoved],
  );
  const isConnected = () => !isStopped.current;
  const stop = () => {
    isStopped.current = true;
  };
  const run = async () => {
    setState("running");
    setError(undefined);
    isStopped.current = false;
    let from: number | null | undefined = next ?? seqs.from;
    setNext(from);
    try {
      while (from != null && isConnected()) {
        const filter = contains === undefined ? {} : { contains };
        const part = await resendMessages(id, { from, until: seqs.until, sinks: selected, ...filter });
        setSent((before) => before + part.sent);
        from = part.next;
        setNext(from ?? undefined);
      }
    } catch (failure) {
      setError(failure);
    }
    setState("ended");
  };
  const hasRemaining = state === "ended" && next !== undefined;
  const done = ((next ?? seqs.until) - seqs.from) / (seqs.until - seqs.from);
  return (
    <Modal
      opened
      onClose={state === "running" ? stop : onClose}
      title={text.title}
      closeButtonProps={{ "aria-label": base.action.close }}
    >
      <Stack gap="sm">
        {first !== undefined && (
          <SegmentedControl
            aria-label={text.scope}
            disabled={state !== "idle"}
            value={includeOlder ? "whole" : "listed"}
            onChange={(value) => setIncludeOlder(value === "whole")}
            data={[
              { value: "listed", label: text.listed },
              { value: "whole", label: text.includeOlder },
            ]}
          />
        )}
        <Text size="sm">{text.summary(seqs.until - seqs.from, contains)}</Text>
        <Checkbox.Group label={text.sinks} value={selected} onChange={setSelected}>
          <Stack gap={4} mt={4}>
            {sinks.map((sink) => (
              <Checkbox key={sink} value={sink} label={nameOf("sink", sink)} disabled={state !== "idle"} />
            ))}
          </Stack>
        </Checkbox.Group>
        <Text size="sm">{text.duplicatesHint}</Text>
        {state !== "idle" && (
          <>
            <Progress value={Math.max(state === "running" ? 5 : 0, 100 * done)} aria-label={text.title} />
            <Text size="sm" role="status" data-testid="sent">
              {text.sent(sent)} {hasRemaining && (mayBeSent(error) ? text.outcomeUnknown : text.incomplete)}
            </Text>
          </>
        )}
        {isMoved && (
          <Text size="sm" role="alert">
            {text.moved}
          </Text>
        )}
        {error != null && <ErrorAlert error={error} />}
        <Group justify="flex-end">
          {state === "running" ? (
            <Button variant="default" onClick={stop}>
              {text.stop}
            </Button>
          ) : (
            <Button variant="default" onClick={onClose}>
              {state === "ended" ? base.action.close : base.action.cancel}
            </Button>
          )}
          {(state === "idle" || hasRemaining) && !isMoved && (
            <Button disabled={selected.length === 0} onClick={() => void run()}>
              {hasRemaining ? text.resume : text.send}
            </Button>
          )}
        </Group>
      </Stack>
    </Modal>
  );
}
