import type { RetainedMessage, RetainedPage } from "../../../api/messages";
import type { Status } from "../../../status/states";

/**
 * The sinks that have not processed a message yet; `undefined` if its sequence number is from another run.
 */
export function pendingSinks(
  message: RetainedMessage,
  status: Status | null | undefined,
): string[] | undefined {
  if (!status || status.node !== message.node || status.epoch !== message.epoch) return undefined;
  return status.sinks.filter((sink) => sink.next <= message.seq).map((sink) => sink.id);
}

/** A half-open range of sequence numbers. */
export interface SequenceRange {
  readonly from: number;
  readonly until: number;
}

/** The range to resend: the listed messages on the node that runs the workflow. */
export function listedRange(
  messages: readonly RetainedMessage[],
  node: string | null | undefined,
): SequenceRange | undefined {
  const seqs = messages.filter((message) => message.node === node).map((message) => message.seq);
  return seqs.length === 0 ? undefined : { from: Math.min(...seqs), until: Math.max(...seqs) + 1 };
}

/** A node's lowest sequence number in the time range, if messages older than the listed ones may match. */
export function oldestSequence(
  pages: readonly RetainedPage[],
  node: string | null | undefined,
): number | undefined {
  const part = pages.flatMap((page) => page.parts).findLast((item) => item.node === node);
  return part?.next == null ? undefined : (part.first ?? undefined);
}
