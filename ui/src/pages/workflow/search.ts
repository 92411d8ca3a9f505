import { said } from "../../app/address";
import { pastSearch, type PastSearch } from "../../history/range";

export const TABS = ["live", "messages", "versions", "text"] as const;
export type Tab = (typeof TABS)[number];

/** What is looked at of a workflow; it stands in the address. */
export interface WorkflowSearch extends PastSearch {
  tab?: Tab;
  /** The two versions that are compared. */
  from?: number;
  to?: number;
  /** The node or the edge that is open, and what its messages have to hold. */
  node?: string;
  edge?: string;
  contains?: string;
  /** Between which times messages came in, in milliseconds since 1970. */
  since?: number;
  until?: number;
  /** The message that is followed: a dead letter, `NODE:NUMBER`, or any by its id. */
  journey?: string;
  message?: string;
  /** How the graph is shown, where that was chosen. */
  view?: "picture" | "table";
}

const positive = (value: unknown): number | undefined => {
  const number = Number(value);
  return value !== undefined && Number.isInteger(number) && number > 0 ? number : undefined;
};

/** Reads it from an address. What makes no sense is left out. */
export function readWorkflowSearch(search: Record<string, unknown>): WorkflowSearch {
  const tab = TABS.find((each) => each === search["tab"] && each !== "live");
  const [from, to, since, until] = ["from", "to", "since", "until"].map((name) => positive(search[name]));
  const view = (["picture", "table"] as const).find((each) => each === search["view"]);
  const { journey, ...rest } = {
    ...said(search, "node"),
    ...said(search, "edge"),
    ...said(search, "contains"),
    ...said(search, "message"),
    ...said(search, "journey"),
  };
  return {
    ...rest,
    ...pastSearch(search),
    ...(tab ? { tab } : {}),
    ...(from === undefined ? {} : { from }),
    ...(to === undefined ? {} : { to }),
    ...(since === undefined ? {} : { since }),
    ...(until === undefined ? {} : { until }),
    ...(view ? { view } : {}),
    ...(journey !== undefined && letterOf(journey) ? { journey } : {}),
  };
}

/** The dead letter that is followed. A node's name may have a colon in it, a number has none. */
export function letterOf(journey: string): { node: string; seq: number } | undefined {
  const [, node, seq] = /^(.+):(\d+)$/.exec(journey) ?? [];
  return node === undefined ? undefined : { node, seq: Number(seq) };
}
