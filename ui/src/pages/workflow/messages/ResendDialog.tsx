import { Checkbox, SegmentedControl, Stack, Text } from "@mantine/core";
import { randomId } from "@mantine/hooks";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { resendQuery, startResend } from "../../../api/messages";
import { asProblem } from "../../../api/problem";
import { useNameOf } from "../../../app/names";
import { ConfirmAction } from "../../../components/ConfirmAction";
import { messagesText } from "../../../text/messages";
import type { SequenceRange } from "./sequences";

const text = messagesText.resend;

interface Props {
  readonly id: string;
  /** The listed messages. */
  readonly seqs: SequenceRange;
  /** The start of older messages in the same time range, if any. */
  readonly first: number | undefined;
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

/** Starts a job that resends messages. */
export function ResendDialog({ id, seqs: listed, first, contains, sinks, onClose }: Props) {
  const nameOf = useNameOf();
  const [includeOlder, setIncludeOlder] = useState(false);
  const seqs = includeOlder && first !== undefined ? { ...listed, from: first } : listed;
  const [selected, setSelected] = useState<string[]>([...sinks]);
  const [jobId] = useState(() => randomId("resend-"));
  const client = useQueryClient();
  const start = useMutation({
    mutationFn: () =>
      startResend(id, { id: jobId, ...seqs, sinks: selected, ...(contains ? { contains } : {}) }),
    onSuccess: (status) => {
      client.setQueryData(resendQuery(id).queryKey, status);
      onClose();
    },
  });
  // Only an identical request is recognized as a repeat.
  const isLocked = start.isPending || mayBeSent(start.error);
  return (
    <ConfirmAction
      workflow={id}
      action="resend"
      sinks={selected}
      title={text.title}
      submit={text.send}
      blocked={selected.length === 0}
      pending={start.isPending}
      error={start.error}
      onConfirm={() => start.mutate()}
      onClose={onClose}
    >
      {first !== undefined && (
        <SegmentedControl
          aria-label={text.scope}
          disabled={isLocked}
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
            <Checkbox key={sink} value={sink} label={nameOf("sink", sink)} disabled={isLocked} />
          ))}
        </Stack>
      </Checkbox.Group>

      {mayBeSent(start.error) && <Text size="sm">{text.retryHint}</Text>}
    </ConfirmAction>
  );
}
