import { Button, Checkbox, Group, Modal, Progress, SegmentedControl, Stack, Text } from "@mantine/core";
import { useEffect, useRef, useState } from "react";
import { resendMessages } from "../../../api/messages";
import { asProblem } from "../../../api/problem";
import { useNameOf } from "../../../app/names";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { text as base } from "../../../text/en";
import { messagesText } from "../../../text/messages";
import type { SequenceRange } from "./sequences";

const text = messagesText.again;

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
  const [isWhole, setWhole] = useState(false);
  const seqs = isWhole && first !== undefined ? { ...listed, from: first } : listed;
  const [chosen, setChosen] = useState<string[]>([...sinks]);
  const [next, setNext] = useState<number>();
  const [sent, setSent] = useState(0);
  const [error, setError] = useState<unknown>();
  const [state, setState] = useState<"asked" | "runs" | "over">("asked");
  const isStopped = useRef(false);
  // Stop when the dialog closes or the workflow moves to another node.
  useEffect(
    () => () => {
      isStopped.current = true;
    },
    [isMoved],
  );
  const goesOn = () => !isStopped.current;
  const stop = () => {
    isStopped.current = true;
  };
  const run = async () => {
    setState("runs");
    setError(undefined);
    isStopped.current = false;
    let from: number | null | undefined = next ?? seqs.from;
    setNext(from);
    try {
      while (from != null && goesOn()) {
        const filter = contains === undefined ? {} : { contains };
        const part = await resendMessages(id, { from, until: seqs.until, sinks: chosen, ...filter });
        setSent((before) => before + part.sent);
        from = part.next;
        setNext(from ?? undefined);
      }
    } catch (failure) {
      setError(failure);
    }
    setState("over");
  };
  const isLeft = state === "over" && next !== undefined;
  const done = ((next ?? seqs.until) - seqs.from) / (seqs.until - seqs.from);
  return (
    <Modal
      opened
      onClose={state === "runs" ? stop : onClose}
      title={text.title}
      closeButtonProps={{ "aria-label": base.action.close }}
    >
      <Stack gap="sm">
        {first !== undefined && (
          <SegmentedControl
            aria-label={text.which}
            disabled={state !== "asked"}
            value={isWhole ? "whole" : "listed"}
            onChange={(value) => setWhole(value === "whole")}
            data={[
              { value: "listed", label: text.listed },
              { value: "whole", label: text.whole },
            ]}
          />
        )}
        <Text size="sm">{text.what(seqs.until - seqs.from, contains)}</Text>
        <Checkbox.Group label={text.sinks} value={chosen} onChange={setChosen}>
          <Stack gap={4} mt={4}>
            {sinks.map((sink) => (
              <Checkbox key={sink} value={sink} label={nameOf("sink", sink)} disabled={state !== "asked"} />
            ))}
          </Stack>
        </Checkbox.Group>
        <Text size="sm">{text.twice}</Text>
        {state !== "asked" && (
          <>
            <Progress value={Math.max(state === "runs" ? 5 : 0, 100 * done)} aria-label={text.title} />
            <Text size="sm" role="status" data-testid="sent">
              {text.sent(sent)} {isLeft && (mayBeSent(error) ? text.unsure : text.left)}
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
          {state === "runs" ? (
            <Button variant="default" onClick={stop}>
              {text.stop}
            </Button>
          ) : (
            <Button variant="default" onClick={onClose}>
              {state === "over" ? base.action.close : base.action.cancel}
            </Button>
          )}
          {(state === "asked" || isLeft) && !isMoved && (
            <Button disabled={chosen.length === 0} onClick={() => void run()}>
              {isLeft ? text.goOn : text.send}
            </Button>
          )}
        </Group>
      </Stack>
    </Modal>
  );
}
