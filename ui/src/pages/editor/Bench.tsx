import "./editor.css";

import { Alert, Button, Group } from "@mantine/core";
import { useCallbackRef, useDebouncedValue, useLocalStorage, useMediaQuery } from "@mantine/hooks";
import { useCallback, useEffect, useMemo, useState, type DragEvent } from "react";
import type { Held } from "../../api/workflows";
import { useMay } from "../../app/session";
import { Canvas } from "../../canvas/Canvas";
import { NoteList } from "../../canvas/NoteList";
import { NotePapers } from "../../canvas/NotePapers";
import { differences } from "../../editor/changed";
import { kindsOf, type Kind } from "../../editor/kinds";
import { NODE_HEIGHT, NODE_WIDTH } from "../../editor/layout";
import { isObject, parseExact, printExact } from "../../format/exact";
import { noteText } from "../../text/bench";
import { editorText as text } from "../../text/editor";
import { StartStop } from "../workflows/StartStop";
import { Adding } from "./Adding";
import { GraphList } from "./GraphList";
import { Head, Newer } from "./Head";
import { More } from "./More";
import { Overview } from "./Overview";
import { DRAGGED, Palette } from "./Palette";
import { ListedNotes, Notes } from "./notes/Notes";
import { ProblemList } from "./ProblemList";
import { PublishDialog } from "./PublishDialog";
import { BESIDE, SaidContext, useSaid } from "./said";
import { end, keeping, send, type Session } from "./session";
import { Side } from "./Side";
import { TextView } from "./TextView";
import { EditTools, MapTool } from "./Tools";
import { useBench, type BenchState } from "./useBench";
import { useEditorKeys } from "./useEditorKeys";
import { problemsByNode, useFindings } from "./useFindings";
import { useGraph } from "./useGraph";

/** Debounce delay before comparing the draft with its saved and published versions. */
const SETTLING_MS = 150;

/** The editor layout: palette, canvas and side panel. */
export function Bench({
  session,
  held,
  onAgain,
  onNamed,
}: {
  session: Session;
  held: Held | undefined;
  /** Reloads the workflow after the draft was published or discarded. */
  onAgain: () => void;
  /** Called when the workflow was published under a different ID. */
  onNamed: (id: string) => void;
}) {
  const mayEdit = useMay()("updateWorkflow");
  const bench = useBench(session);
  const shown = useGraph(session.draft);
  const { document, graph, connectors, guarantees } = shown;
  const [isPublishing, setPublishing] = useState(false);
  const kept = session.kept();
  const problems = useFindings(document, mayEdit);
  const kinds = useMemo(() => kindsOf(connectors), [connectors]);
  const hasRoom = useMediaQuery("(min-width: 62em)", true, { getInitialValueInEffect: false });

  const [hasMap, setMap] = useLocalStorage({ key: "hermod-overview", defaultValue: false });
  const toggleMap = () => setMap(!hasMap);

  useEffect(() => (mayEdit ? keeping(session) : undefined), [session, mayEdit]);
  useEditorKeys(
    {
      ...bench.keys,
      undo: bench.undo,
      redo: bench.redo,
      note: bench.notes.add,
      save: () => void send(session),
      publish: () => setPublishing(true),
      close: bench.close,
      map: toggleMap,
    },
    mayEdit,
  );

  // The header's draft status may lag behind the canvas, but the document to publish must not.
  const [settled] = useDebouncedValue(document, SETTLING_MS);
  const compared = isPublishing ? document : settled;
  const mine = useMemo(() => printExact(compared), [compared]);
  const published = useMemo(() => {
    const found = parseExact(held?.text ?? "{}");
    return isObject(found) ? found : {};
  }, [held?.text]);
  const changes = useMemo(() => differences(published, compared), [published, compared]);

  const counts = useMemo(() => problemsByNode(graph, problems), [graph, problems]);
  const said = useSaid(useMemo(() => ({ problems: counts, guarantees }), [counts, guarantees]));
  const edgeTone = useCallback(
    (edge: string) => (guarantees.get(edge)?.refused === undefined ? undefined : "bad"),
    [guarantees],
  );

  const { actions, search } = bench;
  const addKind = useCallbackRef((kind: Kind) => void actions.add(kind, bench.spotFor(kind)));
  const isText = search.view === "text";
  const notes = document["notes"];
  const buttons = (
    <>
      {mayEdit && <EditTools bench={bench} hasPicture />}
      <MapTool isOn={hasMap} onToggle={toggleMap} />
    </>
  );
  return (
    <SaidContext value={said}>
      <div className="bench">
        <Head
          session={session}
          held={held}
          isDirty={mayEdit && (compared !== document || mine !== kept.text)}
          changes={held && changes.length > 0 ? changes.length : undefined}
          onChanges={() => setPublishing(true)}
        >
          {mayEdit && <ProblemList problems={problems} onGo={bench.go} />}
          {held && <StartStop workflow={held.view} />}
          {mayEdit && <Button onClick={() => setPublishing(true)}>{text.publish.action}</Button>}
          <More
            session={session}
            held={held}
            mayEdit={mayEdit}
            search={search}
            onShow={bench.show}
            onDiscarded={onAgain}
          />
        </Head>
        {!mayEdit && <Alert color="gray" p="xs" radius={0} title={text.readOnly} />}
        {held && <Newer session={session} held={held} />}
        <div className="bench-body">
          {mayEdit && !isText && <Palette kinds={kinds} onAdd={addKind} />}
          <main className="bench-middle" {...dropping(kinds, bench)}>
            {isText ? (
              <TextView key={bench.round} draft={session.draft} readOnly={!mayEdit} problems={problems} />
            ) : hasRoom ? (
              <Canvas
                graph={graph}
                label={session.id}
                selection={bench.selection}
                onSelect={bench.select}
                onOpen={bench.open}
                beside={BESIDE}
                edgeTone={edgeTone}
                {...(mayEdit ? { edit: bench.editing } : {})}
                buttons={buttons}
                handle={bench.canvas}
              >
                {hasMap && <Overview graph={graph} />}
                {mayEdit ? (
                  <Notes of={notes} notes={bench.notes} />
                ) : (
                  notes !== undefined && <NotePapers notes={notes} />
                )}
              </Canvas>
            ) : (
              <>
                {mayEdit && (
                  <Group gap="xs" mb="sm">
                    <EditTools bench={bench} hasPicture={false} />
                  </Group>
                )}
                <GraphList
                  graph={graph}
                  problems={problems}
                  guarantees={guarantees}
                  onOpen={bench.open}
                  onAdd={mayEdit ? bench.editing.onAdd : undefined}
                />
                {mayEdit ? (
                  <ListedNotes of={notes} notes={bench.notes} />
                ) : (
                  notes !== undefined && <NoteList notes={notes} title={noteText.title} />
                )}
              </>
            )}
            {mayEdit && <Adding kinds={kinds} graph={graph} bench={bench} />}
          </main>
          {!isText && (
            <Side
              session={session}
              held={held}
              bench={bench}
              shown={shown}
              problems={problems}
              readOnly={!mayEdit}
            />
          )}
        </div>
        {isPublishing && (
          <PublishDialog
            session={session}
            held={held}
            mine={mine}
            changes={changes}
            onGo={(pointer) => {
              setPublishing(false);
              bench.go(pointer);
            }}
            onTheirs={() => {
              end(session);
              onAgain();
            }}
            onDone={({ held: made }) => {
              setPublishing(false);
              if (made.view.id !== session.id) {
                onNamed(made.view.id);
                return;
              }
              // The next thing to do is send a test message, so open the source.
              const source = graph.nodes.find((node) => node.type === "source");
              if (source) bench.lead(source.id);
            }}
            onClose={() => setPublishing(false)}
          />
        )}
      </div>
    </SaidContext>
  );
}

/** Lets palette items be dropped anywhere on the canvas. */
function dropping(kinds: readonly Kind[], { actions, canvas }: BenchState) {
  return {
    onDragOver: (event: DragEvent) => {
      if (event.dataTransfer.types.includes(DRAGGED)) event.preventDefault();
    },
    onDrop: (event: DragEvent) => {
      const kind = kinds.find((each) => each.key === event.dataTransfer.getData(DRAGGED));
      const place = canvas.current?.placeAt(event.clientX, event.clientY);
      if (!kind || !place) return;
      event.preventDefault();
      const { x, y } = place;
      void actions.add(kind, undefined, { x: x - NODE_WIDTH / 2, y: y - NODE_HEIGHT / 2 });
    },
  };
}
