import { Button, Tabs } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useNavigate, useParams, useSearch } from "@tanstack/react-router";
import { lazy, Suspense, useEffect, useMemo, useState } from "react";
import { workflowQuery, type LoadedWorkflow, type Workflow } from "../../api/workflows";
import { useLive, watch } from "../../app/live";
import { graphOf } from "../../editor/graph";
import { member, scalar } from "../../format/exact";
import { HistoryPanel } from "../../history/HistoryPanel";
import { useCan } from "../../app/session";
import { ActionButton } from "../../components/Action";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Labels } from "../../components/labels/Labels";
import { Loaded, Loading } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { text as base } from "../../text/en";
import { workflowText as text } from "../../text/workflows";
import { useExport } from "../workflows/export";
import { StartStop } from "../workflows/StartStop";
import { SnapshotStatus } from "./snapshot/SnapshotStatus";
import { SourceEndpoints } from "./SourceEndpoints";
import { Facts } from "./Facts";
import { Headline } from "./Headline";
import { SavedVersionProblems } from "./SavedVersionProblems";
import { LiveView } from "./LiveView";
import { TABS, type Tab, type WorkflowSearch } from "./search";

const DeleteDialog = lazy(async () => ({
  default: (await import("../workflows/DeleteDialog")).DeleteDialog,
}));
const Messages = lazy(() => import("./messages/Messages").then((module) => ({ default: module.Messages })));
const Tables = lazy(() => import("./tables/Tables").then((module) => ({ default: module.Tables })));
const Versions = lazy(() => import("./Versions").then((module) => ({ default: module.Versions })));
const TextEdit = lazy(() => import("./TextEdit").then((module) => ({ default: module.TextEdit })));

/** The workflow detail page. */
export function WorkflowPage() {
  const { id } = useParams({ from: "/inside/workflows/$id" });
  const search = useSearch({ from: "/inside/workflows/$id" });
  const query = useQuery(workflowQuery(id));
  useEffect(() => watch(id), [id]);
  const name = scalar(member(query.data?.document, "name"));
  return (
    <Page
      title={name || id}
      labels={query.data && <Labels kind="workflows" id={id} document={query.data.document} />}
      actions={query.data && <Actions workflow={query.data.view} />}
    >
      <Loaded query={query}>
        {(loaded) => <WorkflowDetails key={id} loaded={loaded} search={search} />}
      </Loaded>
    </Page>
  );
}

function WorkflowDetails({ loaded, search }: { loaded: LoadedWorkflow; search: WorkflowSearch }) {
  const { id, status } = loaded.view;
  const navigate = useNavigate();
  const graph = useMemo(() => graphOf(loaded.document), [loaded.document]);
  const liveVersion = useLive((live) => live.metricsByWorkflow[id]?.status.version);
  const { tab = "live" } = search;
  const hasTables = status?.source?.tables != null || tab === "tables";
  const show = (next: Tab) =>
    void navigate({
      to: "/workflows/$id",
      params: { id },
      search: next === "live" ? {} : { tab: next },
      replace: true,
    });
  return (
    <>
      <Headline workflow={loaded.view} graph={graph}>
        <Facts loaded={loaded} />
      </Headline>
      <SnapshotStatus workflow={loaded.view} graph={graph} />
      <Tabs
        value={tab}
        onChange={(next) => {
          const nextTab = TABS.find((tab) => tab === next);
          if (nextTab) show(nextTab);
        }}
        keepMounted={false}
      >
        <Tabs.List mb="md">
          {TABS.filter((tab) => tab !== "tables" || hasTables).map((tab) => (
            <Tabs.Tab key={tab} value={tab}>
              {text.tab[tab]}
            </Tabs.Tab>
          ))}
        </Tabs.List>
        <Tabs.Panel value="live">
          <LiveView loaded={loaded} search={search}>
            <SourceEndpoints workflow={loaded.view} document={loaded.document} />
            <SavedVersionProblems loaded={loaded} />
          </LiveView>
        </Tabs.Panel>
        <Tabs.Panel value="metrics">
          <HistoryPanel scope={{ workflow: id }} />
        </Tabs.Panel>
        <Tabs.Panel value="tables">
          <Suspense fallback={<Loading />}>
            <Tables loaded={loaded} search={search} />
          </Suspense>
        </Tabs.Panel>
        <Tabs.Panel value="messages">
          <Suspense fallback={<Loading />}>
            <Messages loaded={loaded} search={search} />
          </Suspense>
        </Tabs.Panel>
        <Tabs.Panel value="versions">
          <Suspense fallback={<Loading />}>
            <Versions loaded={loaded} liveVersion={liveVersion ?? status?.version} search={search} />
          </Suspense>
        </Tabs.Panel>
        <Tabs.Panel value="text">
          <Suspense fallback={<Loading />}>
            <TextEdit loaded={loaded} />
          </Suspense>
        </Tabs.Panel>
      </Tabs>
    </>
  );
}

function Actions({ workflow }: { workflow: Workflow }) {
  const [deleting, setDeleting] = useState<Workflow>();
  const canEdit = useCan()("updateWorkflow");
  const navigate = useNavigate();
  const download = useExport(workflow.id);
  return (
    <>
      <Button
        variant="default"
        onClick={() => void navigate({ to: "/workflows/$id/edit", params: { id: workflow.id } })}
      >
        {canEdit ? base.action.edit : base.action.viewDefinition}
      </Button>
      <StartStop workflow={workflow} />
      <Button variant="default" loading={download.isPending} onClick={() => download.mutate()}>
        {text.export}
      </Button>
      <ActionButton operation="deleteWorkflow" variant="default" onClick={() => setDeleting(workflow)}>
        {base.action.delete}
      </ActionButton>
      {download.error && <ErrorAlert error={download.error} />}
      {deleting && (
        <Suspense>
          <DeleteDialog
            workflow={deleting}
            onDone={() => void navigate({ to: "/workflows" })}
            onClose={() => setDeleting(undefined)}
          />
        </Suspense>
      )}
    </>
  );
}
