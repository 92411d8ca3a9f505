import { Alert } from "@mantine/core";
import { IconPlugConnectedX } from "@tabler/icons-react";
import { Empty } from "../../components/Empty";
import { deadLetters as strings } from "../../text/deadLetters";

/** Names the nodes that did not respond, whose dead letters are unknown. */
export function UnresponsiveNodes({ nodes }: { nodes: readonly string[] }) {
  if (nodes.length === 0) return null;
  return (
    <Alert color="yellow" icon={<IconPlugConnectedX />} p="xs" data-testid="silent">
      {strings.silent(nodes.join(", "))}
    </Alert>
  );
}

/** The empty state: no open dead letters, at least on the nodes that responded. */
export function NoDeadLetters({ known }: { known: boolean }) {
  return (
    <Empty title={known ? strings.none : strings.noneKnown}>{known ? strings.noneHint : undefined}</Empty>
  );
}
