import { Badge } from "@mantine/core";
import type { NodeState } from "../../api/cluster";
import { cluster as strings } from "../../text/cluster";

const STYLES = {
  online: { color: "teal", shape: "●" },
  draining: { color: "yellow", shape: "↻" },
  unreachable: { color: "red", shape: "?" },
  not_started: { color: "gray", shape: "○" },
} as const;

/** The state that the server reports for a node. */
export function NodeStateBadge({ state }: { state: NodeState }) {
  const { color, shape } = STYLES[state];
  return (
    <Badge variant="outline" tt="none" color={color} leftSection={<span aria-hidden>{shape}</span>}>
      {strings.nodeState[state]}
    </Badge>
  );
}
