import { Group } from "@mantine/core";
import { memo } from "react";
import { LinkAnchor } from "../components/LinkAnchor";
import { HealthBadge } from "./HealthBadge";
import type { Health } from "./states";

/** A workflow's status badge and link. */
export const WorkflowName = memo(function WorkflowName({ id, health }: { id: string; health: Health }) {
  return (
    <Group gap="xs" data-workflow={id}>
      <HealthBadge health={health} />
      <LinkAnchor
        to="/workflows/$id"
        params={{ id }}
        size="sm"
        fw={600}
        style={{ overflowWrap: "anywhere", minWidth: 0 }}
      >
        {id}
      </LinkAnchor>
    </Group>
  );
});
