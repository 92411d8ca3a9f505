import "./editor.css";

import { Alert, Button, Group } from "@mantine/core";
import { useCallbackRef, useDebouncedValue, useLocalStorage, useMediaQuery } from "@mantine/hooks";
import { lazy, Suspense, useEffect, useMemo, useState, type DragEvent } from "react";
import type { LoadedWorkflow } from "../../api/workflows";
import { useCan } from "../../app/session";
import { DraftedContext } from "../../canvas/useConnections";
import { Loading } from "../../components/Loaded";
import { NoWorkerNotice } from "../../components/NoWorkerNotice";
import { onDemand } from "../../components/onDemand";
import { differences } from "../../editor/changed";
import { paletteItems, type PaletteItem } from "../../editor/kinds";
import { NODE_HEIGHT, NODE_WIDTH } from "../../editor/layout";
import { isObject, parseExact, printExact } from "../../format/exact";
import { noteText } from "../../text/canvasTools";
import { editorText as text } from "../../text/editor";
import { StartStop } from "../workflows/StartStop";
import { AddStep } from "./AddStep";
import { EditorHeader, NewerVersionNotice } from "./EditorHeader";
import { InspectorPlaceholder } from "./Inspector";
import { LazyMoreMenu } from "./LazyMoreMenu";
import { DRAG_TYPE, Palette } from "./Palette";
import { ProblemList } from "./ProblemList";
import { OverlayContext, useOverlayStore } from "./overlays";
import { endSession, autosave, flushDraft, type EditSession } from "./session";
import { EditTools, WorkflowPanelToggle } from "./Tools";
import { useWorkbench, type WorkbenchState } from "./useWorkbench";
import { useEditorKeys } from "./useEditorKeys";
import { problemsByNode, useFindings } from "./useFindings";
import { useGraph } from "./useGraph";

const EditorCanvas = lazy(async () => ({ default: (await import("./EditorCanvas")).EditorCanvas }));
const TextView = lazy(async () => ({ default: (await import("./TextView")).TextView }));
const GraphList = lazy(async () => ({ default: (await import("./GraphList")).GraphList }));
const SidePanel = lazy(async () => ({ default: (await import("./SidePanel")).SidePanel }));
const PublishDialog = lazy(async () => ({ default: (await import("./PublishDialog")).PublishDialog }));
const NoteList = onDemand(async () => (await import("../../canvas/NoteList")).NoteList);
const EditableNoteList = onDemand(async () => (await import("./notes/EditableNoteList")).EditableNoteList);

/** Debounce delay before comparing the draft with its saved and published versions. */
const DEBOUNCE_MS = 150;

/** The editor layout: palette, canvas and side panel. */
export function Workbench({
  session,
  loaded,
  onReload,
  onRenamed,
}: {
  session: EditSession;
  loaded: LoadedWorkflow | undefined;
  /** Reloads the workflow after the draft was published or discarded. */
  onReload: () => void;
  /** Called when the workflow was published under a different ID. */
  onRenamed: (id: string, sourceStep: string | undefined) => void;
}) {
  const canEdit = useCan()("updateWorkflow");
  const workbench = useWorkbench(session);
  const view = useGraph(session.draft, loaded?.view.status?.buffer?.type);
  const { document, graph, connectors, guarantees } = view;
  const [isPublishing, setPublishing] = useState(false);
  const savedState = session.saved();
  const problems = useFindings(session.id, document, connectors, canEdit);
  const items = useMemo(() => paletteItems(connectors), [connectors]);
  const isWide = useMediaQuery("(min-width: 62em)", true, { getInitialValueInEffect: false });

  const [showMinimap, setShowMinimap] = useLocalStorage({ key: "hermod-overview", defaultValue: false });
  const toggleMinimap = () => setShowMinimap(!showMinimap);

  useEffect(() => (canEdit ? autosave(session, connectors) : undefined), [session, canEdit, connectors]);
  useEditorKeys(
    {
      ...workbench.keys,
      undo: workbench.undo,
      redo: workbench.redo,
      note: workbench.notes.add,
      save: () => void flushDraft(session),
      publish: () => setPublishing(true),
      close: workbench.close,
      toggleMinimap,
    },
    canEdit,
  );

  // The header's draft status may lag behind the canvas, but the document to publish must not.
  const [settled] = useDebouncedValue(document, DEBOUNCE_MS);
  const compared = isPublishing ? document : settled;
  const draftText = useMemo(() => printExact(compared), [compared]);
  const published = useMemo(() => {
    const parsed = parseExact(loaded?.text ?? "{}");
    return isObject(parsed) ? parsed : {};
  }, [loaded?.text]);
  const changes = useMemo(() => differences(published, compared), [published, compared]);

  const counts = useMemo(() => problemsByNode(graph, problems), [graph, problems]);
  const overlay = useOverlayStore(useMemo(() => ({ problems: counts, guarantees }), [counts, guarantees]));
  const { actions, search } = workbench;
  const addKind = useCallbackRef((item: PaletteItem) => actions.add(item, workbench.insertionPointFor(item)));
  const isText = search.view === "text";
  const notes = document["notes"];
  return (
    <OverlayContext value={overlay}>
      <div className="workbench">
        <EditorHeader
          session={session}
          loaded={loaded}
          isDirty={canEdit && (compared !== document || draftText !== savedState.text)}
          changes={loaded && changes.length > 0 ? changes.length : undefined}
          onChanges={() => setPublishing(true)}
        >
          {canEdit && graph.nodes.length > 0 && (
            <ProblemList graph={graph} problems={problems} onNavigate={workbench.goToProblem} />
          )}
          {loaded && <StartStop workflow={loaded.view} />}
          {canEdit && <Button onClick={() => setPublishing(true)}>{text.publish.action}</Button>}
          {isWide && <WorkflowPanelToggle workbench={workbench} />}
          <LazyMoreMenu
            session={session}
            loaded={loaded}
            canEdit={canEdit}
            search={search}
            onShow={workbench.show}
            onDiscarded={onReload}
          />
        </EditorHeader>
        {!canEdit && <Alert color="gray" p="xs" radius={0} title={text.readOnly} />}
        <NoWorkerNotice />
        {loaded && <NewerVersionNotice session={session} loaded={loaded} />}
        <div className="workbench-body">
          {canEdit && !isText && <Palette items={items} onAdd={addKind} />}
          <DraftedContext value={view.drafted}>
            <div className="workbench-middle" {...dropHandlers(items, workbench)}>
              {isText ? (
                <Suspense fallback={<Loading />}>
                  <TextView
                    key={workbench.resetKey}
                    draft={session.draft}
                    readOnly={!canEdit}
                    problems={problems}
                  />
                </Suspense>
              ) : isWide ? (
                <Suspense fallback={<Loading />}>
                  <EditorCanvas
                    label={session.id}
                    workbench={workbench}
                    view={view}
                    canEdit={canEdit}
                    showMinimap={showMinimap}
                    onToggleMinimap={toggleMinimap}
                  />
                </Suspense>
              ) : (
                <>
                  {canEdit && (
                    <Group gap="xs" mb="sm">
                      <EditTools workbench={workbench} hasCanvas={false} />
                    </Group>
                  )}
                  <Suspense fallback={<Loading />}>
                    <GraphList
                      graph={graph}
                      problems={problems}
                      guarantees={guarantees}
                      onOpen={workbench.open}
                      onAdd={canEdit ? workbench.editing.onAdd : undefined}
                    />
                  </Suspense>
                  {canEdit ? (
                    <EditableNoteList value={notes} notes={workbench.notes} />
                  ) : (
                    notes !== undefined && <NoteList notes={notes} title={noteText.title} />
                  )}
                </>
              )}
              {canEdit && <AddStep items={items} graph={graph} workbench={workbench} />}
            </div>
          </DraftedContext>
          {!isText && (search.node ?? search.edge ?? search.settings) !== undefined && (
            <Suspense fallback={<InspectorPlaceholder />}>
              <SidePanel
                session={session}
                loaded={loaded}
                workbench={workbench}
                view={view}
                problems={problems}
                readOnly={!canEdit}
              />
            </Suspense>
          )}
        </div>
        {isPublishing && (
          <Suspense>
            <PublishDialog
              session={session}
              loaded={loaded}
              view={view}
              changes={changes}
              onNavigate={(pointer) => {
                setPublishing(false);
                workbench.goToProblem(pointer);
              }}
              onUseTheirs={() => {
                endSession(session);
                onReload();
              }}
              onDone={({ loaded: publishedWorkflow }) => {
                setPublishing(false);
                // The next thing to do is send a test message, so open the source.
                const source = graph.nodes.find((node) => node.type === "source");
                if (publishedWorkflow.view.id !== session.id)
                  onRenamed(publishedWorkflow.view.id, source?.id);
                else if (source) workbench.openTestMessage(source.id);
              }}
              onClose={() => setPublishing(false)}
            />
          </Suspense>
        )}
      </div>
    </OverlayContext>
  );
}

/** Lets palette items be dropped anywhere on the canvas. */
function dropHandlers(items: readonly PaletteItem[], { actions, canvas }: WorkbenchState) {
  return {
    onDragOver: (event: DragEvent) => {
      if (event.dataTransfer.types.includes(DRAG_TYPE)) event.preventDefault();
    },
    onDrop: (event: DragEvent) => {
      const item = items.find((item) => item.key === event.dataTransfer.getData(DRAG_TYPE));
      const position = canvas.current?.toCanvasPosition(event.clientX, event.clientY);
      if (!item || !position) return;
      event.preventDefault();
      const { x, y } = position;
      actions.add(item, undefined, { x: x - NODE_WIDTH / 2, y: y - NODE_HEIGHT / 2 });
    },
  };
}
