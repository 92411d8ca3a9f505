import { stringParam } from "../../app/searchParams";
import type { DeadLetterFilter } from "../../api/deadLetters";

/** The page's URL state. */
export interface DeadLetterSearch extends DeadLetterFilter {
  readonly workflow?: string;
  /** The sequence number at which the page starts. */
  readonly from?: number;
  /** The open dead letter, as `NODE/NUMBER`. */
  readonly open?: string | undefined;
}

/** Parses the URL state, ignoring invalid values. */
export function deadLetterSearch(search: Record<string, unknown>): DeadLetterSearch {
  const from = Number(search["from"]);
  return {
    ...stringParam(search, "workflow"),
    ...stringParam(search, "node"),
    ...stringParam(search, "origin"),
    ...stringParam(search, "kind"),
    ...stringParam(search, "reason"),
    ...stringParam(search, "contains"),
    ...(search["closed"] === true ? { closed: true } : {}),
    ...(Number.isSafeInteger(from) && from > 0 ? { from } : {}),
    ...(typeof search["open"] === "string" && /^.+\/\d+$/.test(search["open"])
      ? { open: search["open"] }
      : {}),
  };
}

/** Extracts the list filter from the URL state. */
export function filterOf({
  node,
  origin,
  kind,
  reason,
  contains,
  closed,
}: DeadLetterSearch): DeadLetterFilter {
  return {
    ...(node === undefined ? {} : { node }),
    ...(origin === undefined ? {} : { origin }),
    ...(kind === undefined ? {} : { kind }),
    ...(reason === undefined ? {} : { reason }),
    ...(contains === undefined ? {} : { contains }),
    ...(closed === undefined ? {} : { closed }),
  };
}

/** Parses the open dead letter's node and sequence number. */
export function parseDeadLetterId(open: string | undefined): { node: string; seq: number } | undefined {
  if (open === undefined) return undefined;
  const separator = open.lastIndexOf("/");
  return { node: open.slice(0, separator), seq: Number(open.slice(separator + 1)) };
}
