import { documentOf, type Connection, type Connector } from "../api/connections";
import { namesOf } from "../format/connection";
import { kindText as text } from "../text/editor";
import { groupText, SYNONYMS } from "../text/palette";
import type { NewNode } from "./graph";

/** Defined by the build, from `described.json`. */
declare const STEP_SUMMARIES: readonly { type: string; title: string; summary: string }[];

export type Group = keyof typeof groupText;

/** The groups, in data flow order. */
const GROUPS = Object.keys(groupText) as Group[];

/** Step types by purpose. All others transform a message. */
const PURPOSES: Partial<Record<Group, readonly string[]>> = {
  route: ["filter", "condition", "router", "switch", "deduplicate", "sample", "outbox"],
  combine: ["aggregate", "collect", "count", "join", "lookup"],
  control: ["validate", "approve", "wait", "log"],
};

const purposeOf = (type: string) => GROUPS.find((group) => PURPOSES[group]?.includes(type)) ?? "transform";

/** An item that can be added to a graph. */
export interface PaletteItem {
  readonly key: string;
  readonly group: Group;
  readonly title: string;
  /** A one-sentence description. */
  readonly description: string;
  /** The type whose icon is shown. */
  readonly icon: string;
  /** The node to add. */
  readonly node: NewNode;
  /** The connector of the source or sink to create for it. */
  readonly connector?: Connector;
}

const TRANSFORMATIONS = (["mapping", "filter", "condition"] as const).map((type): PaletteItem => ({
  key: type,
  group: purposeOf(type),
  ...text[type],
  icon: type,
  node: { type },
}));

/** Step types described by the engine. */
const DESCRIBED_STEPS = STEP_SUMMARIES.map(({ type, title, summary }): PaletteItem => ({
  key: type,
  group: purposeOf(type),
  title,
  description: summary.replaceAll("`", ""),
  icon: type,
  node: { type },
}));

function connectorItem(connector: Connector): PaletteItem {
  const { direction, type, title, summary } = connector;
  return {
    key: `${direction}/${type}`,
    group: direction,
    title,
    description: summary.replaceAll("`", ""),
    icon: type,
    node: { type: direction, id: type },
    connector,
  };
}

/** An existing source or sink. */
export function connectionItem(direction: "source" | "sink", connection: Connection): PaletteItem {
  const { id, type } = connection;
  const { title, subtitle } = namesOf(documentOf(connection));
  return {
    key: `saved ${direction}/${id}`,
    group: "saved",
    title,
    description: subtitle === "" ? type : `${type}: ${subtitle}`,
    icon: type,
    node: { type: direction, id: type, ref_id: id },
  };
}

/** The most common choices, listed first. */
const COMMON_TYPES = ["webhook"];

/** Everything that can be added to a graph, in data flow order. */
export function paletteItems(connectors: readonly Connector[]): readonly PaletteItem[] {
  const rank = ({ type }: Connector) => (COMMON_TYPES.includes(type) ? 0 : 1);
  const all = connectors.toSorted((a, b) => rank(a) - rank(b)).map(connectorItem);
  return [
    ...all.filter((item) => item.group === "source"),
    ...TRANSFORMATIONS,
    ...DESCRIBED_STEPS,
    ...all.filter((item) => item.group === "sink"),
  ];
}

/**
 * The items valid at a position: anything but a source after a node, and only pass-through steps on an edge.
 */
export function itemsAllowedAt(
  items: readonly PaletteItem[],
  position: "after" | "between" | "first",
): readonly PaletteItem[] {
  return items.filter(({ node }) => {
    if (position === "first") return node.type === "source";
    return node.type !== "source" && (position === "after" || node.type !== "sink");
  });
}

const COMMON_KEYS = [
  "source/webhook",
  "source/file",
  "source/postgres_cdc",
  "mapping",
  "filter",
  "condition",
  "sink/file",
  "sink/http",
  "sink/postgres",
];

/** Moves the most common choices into the first group, where a short list shows them without scrolling. */
export function withCommonGroup(items: readonly PaletteItem[]): readonly PaletteItem[] {
  return items.map((item) => (COMMON_KEYS.includes(item.key) ? { ...item, group: "common" } : item));
}

/** How well a word matches an item. Lower is better, and `Infinity` is no match. */
function matchRank({ title, description, key, icon, group }: PaletteItem, word: string): number {
  const synonyms = SYNONYMS[icon]?.split(" ") ?? [];
  if (title.toLowerCase().startsWith(word)) return 0;
  if (`${title} ${key}`.toLowerCase().includes(word)) return 1;
  if (synonyms.some((synonym) => synonym.startsWith(word))) return 2;
  return `${description} ${groupText[group]}`.toLowerCase().includes(word) ? 3 : Infinity;
}

/** The items that match every word, by group. While searching, the best match comes first. */
export function searchGroups(items: readonly PaletteItem[], query: string) {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const rank = (item: PaletteItem) => words.reduce((sum, word) => sum + matchRank(item, word), 0);
  const matches = items.filter((item) => rank(item) < Infinity).sort((a, b) => rank(a) - rank(b));

  const order = words.length === 0 ? GROUPS : [...new Set(matches.map((item) => item.group))];
  return order
    .map((group) => ({ group, items: matches.filter((item) => item.group === group) }))
    .filter((section) => section.items.length > 0);
}
