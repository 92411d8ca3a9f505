import { lazy, Suspense } from "react";
import type { Workflow } from "../../../api/workflows";
import type { Graph } from "../../../editor/graph";
import { useTableSource } from "./useTableSource";

const CopyOverview = lazy(() =>
  import("./CopyOverview").then((module) => ({ default: module.CopyOverview })),
);

/** The state of the copy, for a workflow that copies tables. */
export function SnapshotStatus({ workflow, graph }: { workflow: Workflow; graph: Graph }) {
  const source = useTableSource(graph);
  if (!source.takesSnapshots && !source.isFile) return null;
  return (
    <Suspense>
      <CopyOverview workflow={workflow} source={source} />
    </Suspense>
  );
}
