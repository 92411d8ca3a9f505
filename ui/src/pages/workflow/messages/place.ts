import type { KeptMessage, KeptPage } from "../../../api/messages";
import type { Status } from "../../../status/states";

/** The sinks that have not passed a message yet; `undefined` where nobody can tell: its numbers are of another run. */
export function waitsFor(message: KeptMessage, status: Status | null | undefined): string[] | undefined {
  if (!status || status.node !== message.node || status.epoch !== message.epoch) return undefined;
  return status.sinks.filter((sink) => sink.next <= message.seq).map((sink) => sink.id);
}

/** The first number of some, and the one behind the last. */
export interface Seqs {
  readonly from: number;
  readonly until: number;
}

/** The numbers that are listed, as they are sent again: of the node that runs the workflow. */
export function listed(messages: readonly KeptMessage[], node: string | null | undefined): Seqs | undefined {
  const seqs = messages.filter((message) => message.node === node).map((message) => message.seq);
  return seqs.length === 0 ? undefined : { from: Math.min(...seqs), until: Math.max(...seqs) + 1 };
}

/** The lowest number that a node has for the times of a list, where older messages than those that are listed may fit. */
export function older(pages: readonly KeptPage[], node: string | null | undefined): number | undefined {
  const part = pages.flatMap((page) => page.parts).findLast((each) => each.node === node);
  return part?.next == null ? undefined : (part.first ?? undefined);
}
