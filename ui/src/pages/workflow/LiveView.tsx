import { Group, SegmentedControl, Stack, Text, Title } from "@mantine/core";
import { useMediaQuery } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { lazy, Suspense, useMemo, useState, type ReactNode } from "react";
import { versionQuery, type LoadedWorkflow } from "../../api/workflows";
import { useNow } from "../../app/clock";
import { useLive } from "../../app/live";
import type { GraphElement } from "../../canvas/navigation";
import { graphOf } from "../../editor/graph";
import { isObject, parseExact } from "../../format/exact";
import { formatDuration } from "../../format/time";
import { HistoryPanel } from "../../history/HistoryPanel";
import { Loading } from "../../components/Loaded";
import { liveText } from "../../text/live";
import type { Path } from "./trace/path";
import classes from "./live.module.css";
import { GraphFrame } from "./graph/GraphFrame";
import { GraphTable } from "./graph/GraphTable";
import { Feed, useValuesStore } from "./graph/useValues";
import type { WorkflowSearch } from "./search";
import { Sinks } from "./Sinks";
import { useWorkflowNavigation } from "./useWorkflowNavigation";

const LiveGraph = lazy(() => import("./graph/LiveGraph").then((module) => ({ default: module.LiveGraph })));
const DetailPanel = lazy(() => import("./DetailPanel").then((module) => ({ default: module.DetailPanel })));
const NoteList = lazy(() => import("../../canvas/NoteList").then((module) => ({ default: module.NoteList })));

const text = liveText.graph;

/** The live version's graph, or the saved version's if none is live. */
function useLiveGraph({ view, document }: LoadedWorkflow) {
  const { id, version, active } = view;
  const reportedVersion =
    useLive((live) => live.metricsByWorkflow[id]?.status.version) ?? view.status?.version;
  const liveVersion = active ? (reportedVersion ?? undefined) : undefined;
  const other = useQuery({
    ...versionQuery(id, liveVersion ?? 0),
    enabled: liveVersion !== undefined && liveVersion !== version,
  });
  const graph = useMemo(() => {
    const running = other.data === undefined ? undefined : parseExact(other.data);
    return graphOf(liveVersion !== version && isObject(running) ? running : document);
  }, [other.data, document, liveVersion, version]);
  return { liveVersion, graph };
}

/** The live view: graph with metrics, live taps and history. */
export function LiveView({
  loaded,
  search,
  children,
}: {
  loaded: LoadedWorkflow;
  search: WorkflowSearch;
  /** The source endpoints. */
  children: ReactNode;
}) {
  const { id, version } = loaded.view;
  const { open, change } = useWorkflowNavigation(id);
  const { liveVersion, graph } = useLiveGraph(loaded);
  // Notes come from the saved version, whichever version is live.
  const notes = loaded.document["notes"];
  const store = useValuesStore();
  const [path, setPath] = useState<Path>();
  const isDisconnected = useLive((live) => live.disconnectedAtMs !== undefined);
  const wide = useMediaQuery("(min-width: 48em)", true, { getInitialValueInEffect: false });
  const view = search.view ?? (wide ? "picture" : "table");
  const selected = useMemo((): GraphElement | undefined => {
    if (search.edge !== undefined) return { edge: search.edge };
    return search.node === undefined ? undefined : { node: search.node };
  }, [search.edge, search.node]);
  return (
    <Stack gap="lg">
      <Feed store={store} graph={graph} workflow={loaded.view} />
      <section aria-label={text.title}>
        <Group justify="space-between" mb="xs" gap="xs">
          <Title order={2}>{text.title}</Title>
          <SegmentedControl
            size="xs"
            aria-label={text.view}
            value={view}
            onChange={(next) =>
              change((before) => ({ ...before, view: next === "table" ? "table" : "picture" }))
            }
            data={[
              { value: "picture", label: text.diagram },
              { value: "table", label: text.table },
            ]}
          />
        </Group>
        {isDisconnected && <Age id={id} />}
        {liveVersion === undefined && <Text size="sm">{text.stopped(version)}</Text>}
        {liveVersion !== undefined && liveVersion !== version && (
          <Text size="sm">{text.newerVersionSaved(liveVersion, version)}</Text>
        )}
        <div className={classes["beside"]} data-stale={isDisconnected || undefined}>
          {view === "table" ? (
            <Stack gap="md">
              <GraphTable graph={graph} store={store} onOpen={open} />
              <Suspense>{notes !== undefined && <NoteList notes={notes} title={text.notes} />}</Suspense>
            </Stack>
          ) : (
            <GraphFrame graph={graph}>
              <Suspense fallback={<Loading />}>
                <LiveGraph
                  graph={graph}
                  store={store}
                  selected={selected}
                  path={path}
                  onOpen={open}
                  notes={notes}
                />
              </Suspense>
            </GraphFrame>
          )}
          <Suspense>
            {(selected ?? search.journey ?? search.message) !== undefined && (
              <DetailPanel id={id} graph={graph} store={store} search={search} onPath={setPath} />
            )}
          </Suspense>
        </div>
      </section>
      {children}
      <Sinks workflow={loaded.view} />
      <HistoryPanel scope={{ workflow: id }} withoutCharts />
    </Stack>
  );
}

/** Shows the age of the values once updates stop. */
function Age({ id }: { id: string }) {
  const atMs = useLive((live) => live.metricsByWorkflow[id]?.status.at_ms);
  const now = useNow();
  if (atMs === undefined) return null;
  return (
    <Text size="sm" fw={600} data-testid="stale">
      {text.stale(formatDuration(now - atMs))}
    </Text>
  );
}
