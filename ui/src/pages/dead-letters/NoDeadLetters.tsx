import { Alert } from "@mantine/core";
import { IconPlugConnectedX } from "@tabler/icons-react";
import { Empty } from "../../components/Empty";
import { deadLetterText as strings } from "../../text/deadLetters";

/** Names the nodes that did not respond, whose dead letters are unknown. */
export function UnresponsiveNodes({ nodes }: { nodes: readonly string[] }) {
  if (nodes.length === 0) return null;
  return (
    <Alert color="yellow" icon={<IconPlugConnectedX />} p="xs" data-testid="silent">
      {strings.unresponsive(nodes.join(", "))}
    </Alert>
  );
}

/** The empty state: no open dead letters, at least on the nodes that responded. */
export function NoDeadLetters({ isComplete }: { isComplete: boolean }) {
  return (
    <Empty title={isComplete ? strings.none : strings.noneOnReachableNodes}>
      {isComplete ? strings.noneHint : undefined}
    </Empty>
  );
}
