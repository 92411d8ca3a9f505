import { stringParam } from "../../app/searchParams";
import { historySearch, type HistorySearch } from "../../history/range";

export const TABS = ["live", "metrics", "tables", "messages", "versions", "text"] as const;
export type Tab = (typeof TABS)[number];

/** The page's URL state. */
export interface WorkflowSearch extends HistorySearch {
  tab?: Tab;
  /** The two versions being compared. */
  from?: number;
  to?: number;
  /** The open step or edge, and the text filter for its messages. */
  node?: string;
  edge?: string;
  contains?: string;
  /** The ingest time range, in Unix milliseconds. */
  since?: number;
  until?: number;
  /** The traced message: a dead letter as `NODE:NUMBER`, or any message by ID. */
  journey?: string;
  message?: string;
  /** The text filter for tables, whether only diverged ones are listed, and the page. */
  table?: string;
  diverged?: boolean;
  page?: number;
  /** The graph display mode, if selected. */
  view?: "picture" | "table";
}

const positive = (value: unknown): number | undefined => {
  const number = Number(value);
  return value !== undefined && Number.isInteger(number) && number > 0 ? number : undefined;
};

/** Parses the URL state, ignoring invalid values. */
export function readWorkflowSearch(search: Record<string, unknown>): WorkflowSearch {
  const tab = TABS.find((tab) => tab === search["tab"] && tab !== "live");
  const [from, to, since, until] = ["from", "to", "since", "until"].map((name) => positive(search[name]));
  const page = positive(search["page"]);
  const view = (["picture", "table"] as const).find((item) => item === search["view"]);
  const { journey, ...rest } = {
    ...stringParam(search, "node"),
    ...stringParam(search, "edge"),
    ...stringParam(search, "contains"),
    ...stringParam(search, "message"),
    ...stringParam(search, "journey"),
    ...stringParam(search, "table"),
  };
  return {
    ...rest,
    ...historySearch(search),
    ...(tab ? { tab } : {}),
    ...(from === undefined ? {} : { from }),
    ...(to === undefined ? {} : { to }),
    ...(since === undefined ? {} : { since }),
    ...(until === undefined ? {} : { until }),
    ...(page === undefined ? {} : { page }),
    ...(search["diverged"] === true ? { diverged: true } : {}),
    ...(view ? { view } : {}),
    ...(journey !== undefined && parseDeadLetterRef(journey) ? { journey } : {}),
  };
}

/** Parses a traced dead letter. The node name may contain colons, but the number cannot. */
export function parseDeadLetterRef(journey: string): { node: string; seq: number } | undefined {
  const [, node, seq] = /^(.+):(\d+)$/.exec(journey) ?? [];
  return node === undefined ? undefined : { node, seq: Number(seq) };
}
