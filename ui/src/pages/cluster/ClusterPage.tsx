import { Alert, Stack, Text, Title } from "@mantine/core";
import { IconAlertTriangle, IconPlugConnectedX } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useSearch } from "@tanstack/react-router";
import type { ReactNode } from "react";
import {
  backlogsQuery,
  bufferGroupsQuery,
  clusterQuery,
  workersQuery,
  type Cluster,
} from "../../api/cluster";
import { useNow } from "../../app/clock";
import { formatDuration } from "../../format/time";
import { Disclosure } from "../../components/Disclosure";
import { Loaded } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { cluster as strings } from "../../text/cluster";
import { Backlogs } from "./Backlogs";
import { BufferGroups } from "./BufferGroups";
import { Leases } from "./Leases";
import { Nodes } from "./Nodes";
import { NodeHistory } from "./NodeHistory";
import { useUnresponsive } from "./useUnresponsive";
import { Workers } from "./Workers";
import { clusterWarnings, describeQuorum } from "./status";

/** Cluster nodes, their leases and backlogs, and the remaining fault tolerance. */
export function ClusterPage() {
  const cluster = useQuery(clusterQuery);
  const search = useSearch({ from: "/inside/cluster" });
  const workers = useQuery(workersQuery);
  const backlogs = useQuery(backlogsQuery);
  const bufferGroups = useQuery(bufferGroupsQuery).data?.data ?? [];
  const isUnresponsive = useUnresponsive(cluster.dataUpdatedAt);
  // The page reports the error once, instead of in every section.
  const hideError = <T,>(query: T & { data: unknown; error: unknown }): T =>
    isUnresponsive && query.data !== undefined ? { ...query, error: null } : query;
  return (
    <Page
      title={strings.title}
      actions={
        <div role="status" aria-live="polite">
          {isUnresponsive && <UnresponsiveAlert sinceMs={cluster.dataUpdatedAt} />}
        </div>
      }
    >
      <Stack gap="lg" style={isUnresponsive ? { opacity: 0.75 } : undefined}>
        <Loaded query={hideError(cluster)}>
          {(data) => (
            <>
              <Quorum cluster={data} />
              {clusterWarnings(data).map((warning) => (
                <Alert key={warning} color="yellow" icon={<IconAlertTriangle />} p="xs" role="note">
                  {warning}
                </Alert>
              ))}
              <Section title={strings.nodes}>
                <Nodes cluster={data} receivedAtMs={cluster.dataUpdatedAt} />
              </Section>
              {bufferGroups.length > 0 && (
                <Section title={strings.bufferGroups}>
                  <Text size="sm" c="dimmed">
                    {strings.bufferGroupsHint}
                  </Text>
                  <BufferGroups groups={bufferGroups} />
                </Section>
              )}
              <NodeHistory members={data.members} />
            </>
          )}
        </Loaded>
        <Section title={strings.workers}>
          <Loaded query={hideError(workers)}>{(data) => <Workers workers={data.data} />}</Loaded>
        </Section>
        <Section title={strings.backlogs}>
          <Loaded query={hideError(backlogs)}>{(data) => <Backlogs backlogs={data.data} />}</Loaded>
        </Section>
        <Disclosure defaultOpen={search.leases !== undefined}>
          {cluster.data?.term != null && (
            <Text size="sm" mb="sm">
              {strings.term(cluster.data.term)}
            </Text>
          )}
          <Section title={strings.leases}>
            <Leases hideError={hideError} />
          </Section>
        </Disclosure>
      </Stack>
    </Page>
  );
}

function Section({ title, children }: { title: string; children: ReactNode }) {
  return (
    <Stack gap="xs" component="section">
      <Title order={2}>{title}</Title>
      {children}
    </Stack>
  );
}

function UnresponsiveAlert({ sinceMs }: { sinceMs: number }) {
  const now = useNow();
  return (
    <Alert color="yellow" icon={<IconPlugConnectedX />} p="xs" data-testid="silent">
      {strings.unresponsive(formatDuration(Math.max(now - sinceMs, 2_000)))}
    </Alert>
  );
}

function Quorum({ cluster }: { cluster: Cluster }) {
  const facts = [
    // A store without terms has no leader.
    ...(cluster.term == null ? [] : [strings.leader(cluster.leader)]),
    strings.reportedBy(cluster.node),
  ].join(" ");
  if (!cluster.writable)
    return (
      <Alert color="red" icon={<IconAlertTriangle />} title={strings.readOnly} role="alert">
        {[strings.readOnlyHint, describeQuorum(cluster), facts].join(" ")}
      </Alert>
    );
  return (
    <Stack gap={4} data-testid="quorum">
      <Text size="lg" fw={600}>
        {describeQuorum(cluster)}
      </Text>
      <Text size="sm" c="dimmed">
        {facts}
      </Text>
    </Stack>
  );
}
