import { Group, List, Paper, Stack, Text } from "@mantine/core";
import type { ReactNode } from "react";
import type { Workflow } from "../../api/workflows";
import { useSummarized } from "../../app/summaries";
import type { Graph } from "../../editor/graph";
import { LinkAnchor } from "../../components/LinkAnchor";
import { ServerMessage } from "../../components/ServerMessage";
import { causes, type BlockingError } from "../../status/causes";
import { HealthBadge } from "../../status/HealthBadge";
import { divergedTables } from "../../status/states";
import { tablesText } from "../../text/tables";
import { Causes } from "./Causes";
import { DeadLetterSummary } from "./DeadLetterSummary";
import { useWorkflowNavigation } from "./useWorkflowNavigation";
import { OldSteps } from "./OldSteps";
import { Remedies } from "./Remedies";
import { liveText } from "../../text/live";

/** The workflow's status summary, followed by its current errors and `children`. */
export function Headline({
  workflow,
  graph,
  children,
}: {
  workflow: Workflow;
  graph: Graph;
  children: ReactNode;
}) {
  const [summarized] = useSummarized([workflow]);
  const { open } = useWorkflowNavigation(workflow.id);
  if (!summarized) return null;
  const { statusSummary, metrics } = summarized;
  const status = metrics?.status ?? workflow.status;
  const show = (cause: BlockingError) => {
    const node = graph.nodes.find((node) => node.type === cause.at && node.ref_id === cause.id);
    if (node) open({ node: node.id });
  };
  return (
    <Paper withBorder>
      <Stack gap="xs" p="sm" data-standing={statusSummary.health} data-testid="headline">
        <Group gap="xs">
          {/* Only the status is announced, because the adjacent metrics change constantly. */}
          <span role="status">
            <HealthBadge health={statusSummary.health} />
          </span>
          <Text style={{ flex: 1, minWidth: 260, overflowWrap: "anywhere" }}>
            <ServerMessage>{statusSummary.detail}</ServerMessage>
          </Text>
        </Group>
        {status && workflow.active && <Causes causes={causes(status)} onShow={show} />}
        {status && workflow.active && <Remedies workflow={workflow.id} status={status} />}
        {status?.source?.old_steps != null && (
          <OldSteps workflow={workflow.id} messages={status.source.old_steps} />
        )}
        {status?.source?.not_copied && (
          <details data-testid="not-copied">
            <Text component="summary" size="sm">
              {liveText.notCopied}
            </Text>
            <List size="sm">
              {status.source.not_copied.map((object) => (
                <List.Item key={object}>
                  <ServerMessage>{object}</ServerMessage>
                </List.Item>
              ))}
            </List>
          </details>
        )}
        {divergedTables(status) > 0 && (
          <LinkAnchor
            size="sm"
            to="/workflows/$id"
            params={{ id: workflow.id }}
            search={{ tab: "tables", diverged: true }}
          >
            {tablesText.showDiverged(divergedTables(status))}
          </LinkAnchor>
        )}
        {status?.dead_letters ? (
          <DeadLetterSummary workflow={workflow.id} deadLetters={status.dead_letters} />
        ) : null}
      </Stack>
      {children}
    </Paper>
  );
}
