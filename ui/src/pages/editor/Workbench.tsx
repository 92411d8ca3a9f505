import "./editor.css";

import { Alert, Button, Group } from "@mantine/core";
import { useCallbackRef, useDebouncedValue, useLocalStorage, useMediaQuery } from "@mantine/hooks";
import { useCallback, useEffect, useMemo, useState, type DragEvent } from "react";
import type { LoadedWorkflow } from "../../api/workflows";
import { useCan } from "../../app/session";
import { Canvas } from "../../canvas/Canvas";
import { NoteList } from "../../canvas/NoteList";
import { StickyNotes } from "../../canvas/StickyNotes";
import { differences } from "../../editor/changed";
import { kindsOf, type PaletteItem } from "../../editor/kinds";
import { NODE_HEIGHT, NODE_WIDTH } from "../../editor/layout";
import { isObject, parseExact, printExact } from "../../format/exact";
import { noteText } from "../../text/canvasTools";
import { editorText as text } from "../../text/editor";
import { StartStop } from "../workflows/StartStop";
import { AddStep } from "./AddStep";
import { GraphList } from "./GraphList";
import { EditorHeader, NewerVersionNotice } from "./EditorHeader";
import { MoreMenu } from "./MoreMenu";
import { Minimap } from "./Minimap";
import { DRAGGED, Palette } from "./Palette";
import { ListedNotes, Notes } from "./notes/Notes";
import { ProblemList } from "./ProblemList";
import { PublishDialog } from "./PublishDialog";
import { EDITOR_OVERLAYS, OverlayContext, useOverlayStore } from "./overlays";
import { endSession, autosave, send, type EditSession } from "./session";
import { SidePanel } from "./SidePanel";
import { TextView } from "./TextView";
import { EditTools, MinimapToggle } from "./Tools";
import { useWorkbench, type WorkbenchState } from "./useWorkbench";
import { useEditorKeys } from "./useEditorKeys";
import { problemsByNode, useFindings } from "./useFindings";
import { useGraph } from "./useGraph";

/** Debounce delay before comparing the draft with its saved and published versions. */
const SETTLING_MS = 150;

/** The editor layout: palette, canvas and side panel. */
export function Workbench({
  session,
  loaded,
  onReload,
  onNamed,
}: {
  session: EditSession;
  loaded: LoadedWorkflow | undefined;
  /** Reloads the workflow after the draft was published or discarded. */
  onReload: () => void;
  /** Called when the workflow was published under a different ID. */
  onNamed: (id: string) => void;
}) {
  const canEdit = useCan()("updateWorkflow");
  const workbench = useWorkbench(session);
  const shown = useGraph(session.draft);
  const { document, graph, connectors, guarantees } = shown;
  const [isPublishing, setPublishing] = useState(false);
  const savedState = session.kept();
  const problems = useFindings(document, canEdit);
  const kinds = useMemo(() => kindsOf(connectors), [connectors]);
  const hasRoom = useMediaQuery("(min-width: 62em)", true, { getInitialValueInEffect: false });

  const [hasMap, setMap] = useLocalStorage({ key: "hermod-overview", defaultValue: false });
  const toggleMap = () => setMap(!hasMap);

  useEffect(() => (canEdit ? autosave(session) : undefined), [session, canEdit]);
  useEditorKeys(
    {
      ...workbench.keys,
      undo: workbench.undo,
      redo: workbench.redo,
      note: workbench.notes.add,
      save: () => void send(session),
      publish: () => setPublishing(true),
      close: workbench.close,
      map: toggleMap,
    },
    canEdit,
  );

  // The header's draft status may lag behind the canvas, but the document to publish must not.
  const [settled] = useDebouncedValue(document, SETTLING_MS);
  const compared = isPublishing ? document : settled;
  const draftText = useMemo(() => printExact(compared), [compared]);
  const published = useMemo(() => {
    const found = parseExact(loaded?.text ?? "{}");
    return isObject(found) ? found : {};
  }, [loaded?.text]);
  const changes = useMemo(() => differences(published, compared), [published, compared]);

  const counts = useMemo(() => problemsByNode(graph, problems), [graph, problems]);
  const overlay = useOverlayStore(useMemo(() => ({ problems: counts, guarantees }), [counts, guarantees]));
  const edgeTone = useCallback(
    (edge: string) => (guarantees.get(edge)?.refused === undefined ? undefined : "bad"),
    [guarantees],
  );

  const { actions, search } = workbench;
  const addKind = useCallbackRef((kind: PaletteItem) => void actions.add(kind, workbench.spotFor(kind)));
  const isText = search.view === "text";
  const notes = document["notes"];
  const buttons = (
    <>
      {canEdit && <EditTools workbench={workbench} hasPicture />}
      <MinimapToggle isOn={hasMap} onToggle={toggleMap} />
    </>
  );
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
          {canEdit && <ProblemList problems={problems} onGo={workbench.go} />}
          {loaded && <StartStop workflow={loaded.view} />}
          {canEdit && <Button onClick={() => setPublishing(true)}>{text.publish.action}</Button>}
          <MoreMenu
            session={session}
            loaded={loaded}
            canEdit={canEdit}
            search={search}
            onShow={workbench.show}
            onDiscarded={onReload}
          />
        </EditorHeader>
        {!canEdit && <Alert color="gray" p="xs" radius={0} title={text.readOnly} />}
        {loaded && <NewerVersionNotice session={session} loaded={loaded} />}
        <div className="workbench-body">
          {canEdit && !isText && <Palette kinds={kinds} onAdd={addKind} />}
          <main className="workbench-middle" {...dropping(kinds, workbench)}>
            {isText ? (
              <TextView key={workbench.round} draft={session.draft} readOnly={!canEdit} problems={problems} />
            ) : hasRoom ? (
              <Canvas
                graph={graph}
                label={session.id}
                selection={workbench.selection}
                onSelect={workbench.select}
                onOpen={workbench.open}
                beside={EDITOR_OVERLAYS}
                edgeTone={edgeTone}
                {...(canEdit ? { edit: workbench.editing } : {})}
                buttons={buttons}
                handle={workbench.canvas}
              >
                {hasMap && <Minimap graph={graph} />}
                {canEdit ? (
                  <Notes of={notes} notes={workbench.notes} />
                ) : (
                  notes !== undefined && <StickyNotes notes={notes} />
                )}
              </Canvas>
            ) : (
              <>
                {canEdit && (
                  <Group gap="xs" mb="sm">
                    <EditTools workbench={workbench} hasPicture={false} />
                  </Group>
                )}
                <GraphList
                  graph={graph}
                  problems={problems}
                  guarantees={guarantees}
                  onOpen={workbench.open}
                  onAdd={canEdit ? workbench.editing.onAdd : undefined}
                />
                {canEdit ? (
                  <ListedNotes of={notes} notes={workbench.notes} />
                ) : (
                  notes !== undefined && <NoteList notes={notes} title={noteText.title} />
                )}
              </>
            )}
            {canEdit && <AddStep kinds={kinds} graph={graph} workbench={workbench} />}
          </main>
          {!isText && (
            <SidePanel
              session={session}
              loaded={loaded}
              workbench={workbench}
              shown={shown}
              problems={problems}
              readOnly={!canEdit}
            />
          )}
        </div>
        {isPublishing && (
          <PublishDialog
            session={session}
            loaded={loaded}
            mine={draftText}
            changes={changes}
            onGo={(pointer) => {
              setPublishing(false);
              workbench.go(pointer);
            }}
            onTheirs={() => {
              endSession(session);
              onReload();
            }}
            onDone={({ loaded: publishedWorkflow }) => {
              setPublishing(false);
              if (publishedWorkflow.view.id !== session.id) {
                onNamed(publishedWorkflow.view.id);
                return;
              }
              // The next thing to do is send a test message, so open the source.
              const source = graph.nodes.find((node) => node.type === "source");
              if (source) workbench.lead(source.id);
            }}
            onClose={() => setPublishing(false)}
          />
        )}
      </div>
    </OverlayContext>
  );
}

/** Lets palette items be dropped anywhere on the canvas. */
function dropping(kinds: readonly PaletteItem[], { actions, canvas }: WorkbenchState) {
  return {
    onDragOver: (event: DragEvent) => {
      if (event.dataTransfer.types.includes(DRAGGED)) event.preventDefault();
    },
    onDrop: (event: DragEvent) => {
      const kind = kinds.find((each) => each.key === event.dataTransfer.getData(DRAGGED));
      const position = canvas.current?.placeAt(event.clientX, event.clientY);
      if (!kind || !position) return;
      event.preventDefault();
      const { x, y } = position;
      void actions.add(kind, undefined, { x: x - NODE_WIDTH / 2, y: y - NODE_HEIGHT / 2 });
    },
  };
}
