import { Alert, Group, Paper, Progress, Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { lazy, Suspense, useState } from "react";
import { connectionQuery, connectorQuery } from "../../../api/connections";
import type { Workflow } from "../../../api/workflows";
import { useLive } from "../../../app/live";
import type { Graph } from "../../../editor/graph";
import type { Schema } from "../../../forms/schema";
import { member, scalar } from "../../../format/exact";
import { grouped } from "../../../format/numbers";
import { formatDuration } from "../../../format/time";
import { ActionButton } from "../../../components/Action";
import { ServerMessage } from "../../../components/ServerMessage";
import { databaseText } from "../../../text/databases";
import { reportOf, type Progress as Far } from "./report";

const ResnapshotDialog = lazy(() =>
  import("./ResnapshotDialog").then((module) => ({ default: module.ResnapshotDialog })),
);

const text = databaseText.snapshot;

/** A CDC source's status, snapshot progress and re-snapshot action. */
export function SnapshotStatus({ workflow, graph }: { workflow: Workflow; graph: Graph }) {
  const source = graph.nodes.find((node) => node.type === "source")?.ref_id ?? "";
  const sourceQuery = useQuery({ ...connectionQuery("sources", source), enabled: source !== "" });
  const metrics = useLive((live) => live.metricsByWorkflow[workflow.id]);
  const [isConfirming, setConfirming] = useState(false);
  const type = sourceQuery.data && scalar(member(sourceQuery.data.document, "type"));
  const { data: connector } = useQuery({ ...connectorQuery("source", type ?? ""), enabled: Boolean(type) });
  const supportsSnapshots = (connector?.schema as Schema | undefined)?.properties?.["snapshot"] !== undefined;
  const status = metrics?.status ?? workflow.status;
  if (!supportsSnapshots || !workflow.active || status?.state !== "running") return null;
  // Use the node's clock, which also recorded the snapshot's start.
  const report = reportOf(status.source?.report, status.at_ms);
  const tables = member(member(sourceQuery.data?.document, "config"), "tables");
  return (
    <Paper withBorder p="sm" component="section" aria-label={databaseText.source.title} data-testid="copying">
      <Group justify="space-between" align="flex-start" gap="xs">
        <Stack gap={4} style={{ flex: "1 1 260px", minWidth: 0 }}>
          <Title order={2}>{databaseText.source.title}</Title>
          {report && (
            <Text size="sm">
              {[report.phase, ...report.metrics.map(([name, value]) => `${name}: ${value}`)]
                .filter(Boolean)
                .join(" · ")}
            </Text>
          )}
        </Stack>
        <ActionButton
          operation="takeSnapshot"
          variant="default"
          size="xs"
          onClick={() => setConfirming(true)}
        >
          {text.resnapshot}
        </ActionButton>
      </Group>
      {report?.progress && <SnapshotProgress progress={report.progress} />}
      {report?.warning !== undefined && (
        <Alert color="yellow" mt="xs">
          <ServerMessage>{report.warning}</ServerMessage>
        </Alert>
      )}
      <Suspense>
        {isConfirming && (
          <ResnapshotDialog
            id={workflow.id}
            tables={Array.isArray(tables) ? tables.map(scalar) : []}
            onClose={() => setConfirming(false)}
          />
        )}
      </Suspense>
    </Paper>
  );
}

function SnapshotProgress({ progress }: { progress: Far }) {
  const { rowsDone, rows, tablesDone, tables, fraction, remainingMs } = progress;
  const percent = fraction === undefined ? undefined : Math.floor(fraction * 100);
  const parts = [
    percent === undefined ? "" : `${percent} %`,
    text.rows(grouped(rowsDone), grouped(rows)),
    text.tables(tablesDone, tables),
    remainingMs === undefined ? "" : text.remaining(formatDuration(remainingMs)),
  ];
  return (
    <Stack gap={4} mt="xs">
      <Progress value={percent ?? 100} animated={percent === undefined} aria-label={text.progressLabel} />
      <Text size="sm" c="dimmed">
        {parts.filter(Boolean).join(" · ")}
      </Text>
    </Stack>
  );
}
