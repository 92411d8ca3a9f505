import { Alert, Anchor, Group, List, Stack, Text } from "@mantine/core";
import { IconAffiliate, IconAlertTriangle } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import type { ReactNode } from "react";
import { backlogsQuery, clusterQuery } from "../../api/cluster";
import { asProblem } from "../../api/problem";
import { bytes, count } from "../../format/numbers";
import { ErrorAlert } from "../../components/ErrorAlert";
import { dashboardText } from "../../text/dashboard";
import { nearlyFull } from "./order";
import { summarizeQuorum } from "./quorum";

/** Statuses returned by a node that lacks the feature. They are not errors. */
const UNSUPPORTED_STATUSES = [404, 409, 422];

const isFailure = (error: unknown) =>
  error != null && !UNSUPPORTED_STATUSES.includes(asProblem(error).status);

/** The node count and remaining fault tolerance. */
export function ClusterLine() {
  const query = useQuery({ ...clusterQuery, select: summarizeQuorum });
  if (!query.data)
    return isFailure(query.error) ? (
      <ErrorAlert error={query.error} retry={() => void query.refetch()} />
    ) : (
      <Text size="sm" aria-hidden>
        &nbsp;
      </Text>
    );
  const { needsAttention, sentence } = query.data;
  const line = (
    <Group gap={6} wrap="nowrap" align="flex-start">
      <IconAffiliate size={18} aria-hidden style={{ flexShrink: 0 }} />
      <Text size="sm">
        <Anchor component={Link} to="/cluster" inherit underline="always">
          {dashboardText.cluster.label}
        </Anchor>
        : {sentence}
      </Text>
    </Group>
  );
  if (!needsAttention) return line;
  return (
    <Alert color="red" icon={<IconAlertTriangle />} p="xs" data-testid="quorum">
      {line}
    </Alert>
  );
}

/** Orphaned backlogs. */
export function OrphanedBacklogs() {
  const { data, error, refetch } = useQuery({ ...backlogsQuery, refetchInterval: 15_000 });
  if (isFailure(error) && !data) return <ErrorAlert error={error} retry={() => void refetch()} />;
  const orphaned = data?.data.filter((stream) => stream.stranded && !stream.barred) ?? [];
  if (orphaned.length === 0) return null;
  const strings = dashboardText.orphaned;
  return (
    <ClusterProblem
      name="stranded"
      color="red"
      title={strings.title(orphaned.length)}
      hint={strings.hint}
      linkLabel={strings.more}
    >
      {orphaned.slice(0, 10).map(({ workflow, node, stream, messages }) => (
        <List.Item key={`${node} ${stream}`}>{strings.stream(workflow, node, count(messages))}</List.Item>
      ))}
    </ClusterProblem>
  );
}

/** Nearly full disks, fullest first, as a warning before messages are rejected. */
export function FullDisks() {
  const { data: fullNodes = [] } = useQuery({
    ...clusterQuery,
    select: ({ members }) => nearlyFull(members),
  });
  if (fullNodes.length === 0) return null;
  const strings = dashboardText.disks;
  return (
    <ClusterProblem
      name="disks"
      color="yellow"
      title={strings.title(fullNodes.length)}
      hint={strings.hint}
      linkLabel={strings.more}
    >
      {fullNodes.map(({ id, name, disk }) => (
        <List.Item key={id}>{strings.disk(name, bytes(disk.free_bytes), bytes(disk.total_bytes))}</List.Item>
      ))}
    </ClusterProblem>
  );
}

interface ClusterProblemProps {
  name: string;
  color: string;
  title: string;
  /** The impact and the remedy. */
  hint: string;
  /** The label of the link to details. */
  linkLabel: string;
  children: ReactNode;
}

/** A node-level problem, with the affected items. */
function ClusterProblem({ name, color, title, hint, linkLabel, children }: ClusterProblemProps) {
  return (
    <Alert color={color} icon={<IconAlertTriangle />} title={title} data-testid={name}>
      <Stack gap="xs">
        <List size="sm">{children}</List>
        <Text size="sm">{hint}</Text>
        <Anchor component={Link} to="/cluster" size="sm" c="inherit" underline="always">
          {linkLabel}
        </Anchor>
      </Stack>
    </Alert>
  );
}
