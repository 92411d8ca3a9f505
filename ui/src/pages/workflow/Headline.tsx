import { Group, Paper, Stack, Text } from "@mantine/core";
import type { Workflow } from "../../api/workflows";
import { useJudged } from "../../app/verdicts";
import type { Graph } from "../../editor/graph";
import { Said } from "../../parts/Said";
import { causes, type Cause } from "../../status/causes";
import { StandingBadge } from "../../status/StandingBadge";
import { Causes } from "./Causes";
import { Undelivered } from "./Undelivered";
import { useGo } from "./useGo";

/** The workflow's status summary, followed by its current errors. */
export function Headline({ workflow, graph }: { workflow: Workflow; graph: Graph }) {
  const [judged] = useJudged([workflow]);
  const { open } = useGo(workflow.id);
  if (!judged) return null;
  const { verdict, pulse } = judged;
  const status = pulse?.status ?? workflow.status;
  const show = (cause: Cause) => {
    const node = graph.nodes.find((each) => each.type === cause.at && each.ref_id === cause.id);
    if (node) open({ node: node.id });
  };
  return (
    <Paper withBorder p="sm" data-standing={verdict.standing} data-testid="headline">
      <Stack gap="xs">
        <Group gap="xs">
          {/* Only the status is announced, because the adjacent metrics change constantly. */}
          <span role="status">
            <StandingBadge standing={verdict.standing} />
          </span>
          <Text style={{ flex: 1, minWidth: 260, overflowWrap: "anywhere" }}>
            <Said>{verdict.detail}</Said>
          </Text>
        </Group>
        {status && workflow.active && <Causes causes={causes(status)} onShow={show} />}
        {status?.dead_letters ? <Undelivered workflow={workflow.id} letters={status.dead_letters} /> : null}
      </Stack>
    </Paper>
  );
}
