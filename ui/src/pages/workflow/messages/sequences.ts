import type { MessagePosition, RetainedMessage, RetainedPage } from "../../../api/messages";

/** The position of a message and of those that were listed with it. */
export function batchOf(message: RetainedMessage, pages: readonly RetainedPage[]): MessagePosition {
  const { node, epoch } = message;
  const page = pages.find(({ data }) => data.includes(message))?.data ?? [message];
  return { node, epoch, seqs: page.filter((other) => other.node === node).map(({ seq }) => seq) };
}

/** A half-open range of sequence numbers. */
export interface SequenceRange {
  readonly epoch: number;
  readonly from: number;
  readonly until: number;
}

/** The range to resend: the listed messages on the node that runs the workflow. */
export function listedRange(
  messages: readonly RetainedMessage[],
  node: string | null | undefined,
): SequenceRange | undefined {
  const listed = messages.filter((message) => message.node === node);
  const seqs = listed.map((message) => message.seq);
  return listed[0] && { epoch: listed[0].epoch, from: Math.min(...seqs), until: Math.max(...seqs) + 1 };
}

/** A node's lowest sequence number in the time range, if messages older than the listed ones may match. */
export function oldestSequence(
  pages: readonly RetainedPage[],
  node: string | null | undefined,
): number | undefined {
  const part = pages.flatMap((page) => page.parts).findLast((item) => item.node === node);
  return part?.next == null ? undefined : (part.first ?? undefined);
}
