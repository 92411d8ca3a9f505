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
  readonly sentence: string;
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
const OTHERS = STEP_DESCRIPTORS.map(({ type, title, summary }): PaletteItem => ({
  key: type,
  group: "transformation",
  title,
  sentence: summary.replaceAll("`", ""),
  icon: type,
  node: { type },
}));

function ofConnector(connector: Connector): PaletteItem {
  const { direction, type, title, summary } = connector;
  return {
    key: `${direction}/${type}`,
    group: direction,
    title,
    sentence: summary.replaceAll("`", ""),
    icon: type,
    node: { type: direction, id: type },
    connector,
  };
}

/** An existing source or sink. */
export function ofConnection(direction: "source" | "sink", connection: Connection): PaletteItem {
  const { id, type } = connection;
  const { title, more } = namesOf(documentOf(connection));
  return {
    key: `saved ${direction}/${id}`,
    group: "saved",
    title,
    sentence: more === "" ? type : `${type}: ${more}`,
    icon: type,
    node: { type: direction, id: type, ref_id: id },
  };
}

/** The most common choices, listed first. */
const USUAL = ["webhook"];

/** Everything that can be added to a graph, in data flow order. */
export function kindsOf(connectors: readonly Connector[]): readonly PaletteItem[] {
  const rank = ({ type }: Connector) => (USUAL.includes(type) ? 0 : 1);
  const all = connectors.toSorted((a, b) => rank(a) - rank(b)).map(ofConnector);
  return [
    ...all.filter((kind) => kind.group === "source"),
    ...TRANSFORMATIONS,
    ...OTHERS,
    ...all.filter((kind) => kind.group === "sink"),
  ];
}

/**
 * The items valid at a position: anything but a source after a node, and only pass-through steps on an edge.
 */
export function fits(
  kinds: readonly PaletteItem[],
  spot: "after" | "between" | "first",
): readonly PaletteItem[] {
  return kinds.filter(({ node }) => {
    if (spot === "first") return node.type === "source";
    return node.type !== "source" && (spot === "after" || node.type !== "sink");
  });
}

/** The items that match every word, with title prefix matches first. */
export function searchKinds(kinds: readonly PaletteItem[], typed: string): readonly PaletteItem[] {
  const words = typed.toLowerCase().split(/\s+/).filter(Boolean);
  const searchText = ({ title, sentence, key }: PaletteItem) => `${title} ${key} ${sentence}`.toLowerCase();
  const [first = ""] = words;
  const rank = (kind: PaletteItem) => (kind.title.toLowerCase().startsWith(first) ? 0 : 1);
  return kinds
    .filter((kind) => words.every((word) => searchText(kind).includes(word)))
    .toSorted((a, b) => rank(a) - rank(b));
}
