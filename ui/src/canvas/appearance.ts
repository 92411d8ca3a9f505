import type { GraphNode } from "../editor/graph";
import { connectionLabel } from "../format/connection";
import { isObject, member, scalar, type Json, type JsonObject } from "../format/exact";
import { unitText } from "../text/units";

/** A node's appearance: icon, type name and one-line description. */
export interface NodeAppearance {
  /** The type whose icon is shown. */
  readonly icon: string;
  /** The name of a source or sink, if it has one. */
  readonly name?: string;
  readonly kind: string;
  readonly description: string;
}

/** Formats a condition as readable text. */
function formatCondition(value: Json): string {
  return ["field", "operator", "value"]
    .map((name) => scalar(member(value, name)))
    .join(" ")
    .trim();
}

/** A node's one-line description. Empty for sources and sinks, which are described by their own documents. */
export function describeNode(node: GraphNode): string {
  const { config } = node;
  const program = scalar(member(config, "vrl")).trim();
  if (program !== "") return program.split("\n", 1)[0] ?? "";
  const cases = member(config, "cases") ?? member(config, "rules");
  if (Array.isArray(cases)) return cases.map((item) => scalar(member(item, "label"))).join(", ");
  const conditions = member(config, "conditions");
  if (Array.isArray(conditions)) return unitText.joinConditions(conditions.map(formatCondition));
  if (member(config, "field") !== undefined) return formatCondition(config ?? {});
  const fields = member(config, "fields") ?? member(config, "names");
  if (Array.isArray(fields)) return fields.map(scalar).join(", ");
  if (!isObject(fields)) return "";
  return Object.entries(fields)
    .map(([name, value]) => `${name} = ${scalar(value)}`)
    .join(", ");
}

/** A node's type and description on one line. */
export const appearanceLabel = ({ kind, description }: NodeAppearance) =>
  description === "" ? kind : `${kind}: ${description}`;

/** A node's appearance. `connection` is the source or sink that it references, if known. */
export function appearanceOf(node: GraphNode, connection: JsonObject | undefined): NodeAppearance {
  if (node.type !== "source" && node.type !== "sink") {
    return { icon: node.type, kind: node.type, description: describeNode(node) };
  }
  if (!connection) return { icon: node.type, kind: node.type, description: node.ref_id ?? "" };
  const type = scalar(member(connection, "type"));
  return {
    icon: type,
    name: scalar(member(connection, "name")),
    kind: `${type} ${node.type}`,
    description: connectionLabel(connection),
  };
}
