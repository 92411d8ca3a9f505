import { Group } from "@mantine/core";
import { memo } from "react";
import { LinkAnchor } from "../parts/LinkAnchor";
import { StandingBadge } from "./StandingBadge";
import type { Standing } from "./states";

/** A workflow's status badge and link. */
export const WorkflowName = memo(function WorkflowName({ id, standing }: { id: string; standing: Standing }) {
  return (
    <Group gap="xs" data-workflow={id}>
      <StandingBadge standing={standing} />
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
