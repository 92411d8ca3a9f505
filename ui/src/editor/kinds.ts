import { documentOf, type Connection, type Connector } from "../api/connections";
import { namesOf } from "../format/connection";
import { kindText as text } from "../text/editor";
import type { NewNode } from "./graph";
import { STEP_DESCRIPTORS } from "./settings";

export type Group = "source" | "transformation" | "sink" | "saved";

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
  group: "transformation",
  ...text[type],
  icon: type,
  node: { type },
}));

/** Step types described by the engine. */
const DESCRIBED_STEPS = STEP_DESCRIPTORS.map(({ type, title, summary }): PaletteItem => ({
  key: type,
  group: "transformation",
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

/** The items that match every word, with title prefix matches first. */
export function searchItems(items: readonly PaletteItem[], query: string): readonly PaletteItem[] {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const searchText = ({ title, description, key }: PaletteItem) =>
    `${title} ${key} ${description}`.toLowerCase();
  const [first = ""] = words;
  const rank = (item: PaletteItem) => (item.title.toLowerCase().startsWith(first) ? 0 : 1);
  return items
    .filter((item) => words.every((word) => searchText(item).includes(word)))
    .toSorted((a, b) => rank(a) - rank(b));
}
