import { Group } from "@mantine/core";
import { memo } from "react";
import { LinkAnchor } from "../components/LinkAnchor";
import { HealthBadge } from "./HealthBadge";
import type { Health } from "./states";

/** A workflow's link and status badge. */
export const WorkflowName = memo(function WorkflowName({
  id,
  name,
  health,
}: {
  id: string;
  name: string;
  health: Health;
}) {
  return (
    <Group gap="2px 8px" data-workflow={id}>
      <LinkAnchor
        to="/workflows/$id"
        params={{ id }}
        title={id}
        c="var(--mantine-color-text)"
        size="sm"
        fw={600}
        style={{ overflowWrap: "anywhere", minWidth: 0 }}
      >
        {name}
      </LinkAnchor>
      <HealthBadge health={health} />
    </Group>
  );
});
