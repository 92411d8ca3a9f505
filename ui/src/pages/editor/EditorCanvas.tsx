import { ViewportPortal } from "@xyflow/react";
import { useCallback } from "react";
import { Canvas } from "../../canvas/Canvas";
import { onDemand } from "../../components/onDemand";
import { parseNotes } from "../../editor/note";
import { NoteCard } from "./notes/NoteCard";
import { EDITOR_OVERLAYS } from "./overlays";
import { EditTools, MinimapToggle } from "./Tools";
import type { DraftView } from "./useGraph";
import type { WorkbenchState } from "./useWorkbench";

// `NoteCard` is not among these: what is typed while a new note loads would act as shortcuts.
const Minimap = onDemand(async () => (await import("./Minimap")).Minimap);
const StickyNotes = onDemand(async () => (await import("../../canvas/StickyNotes")).StickyNotes);

interface Props {
  readonly label: string;
  readonly workbench: WorkbenchState;
  readonly view: DraftView;
  readonly canEdit: boolean;
  readonly showMinimap: boolean;
  readonly onToggleMinimap: () => void;
}

/** The draft's graph, with its notes and tools. */
export function EditorCanvas({ label, workbench, view, canEdit, showMinimap, onToggleMinimap }: Props) {
  const { graph, guarantees } = view;
  const notes = view.document["notes"];
  const edgeHighlight = useCallback(
    (edge: string) => (guarantees.get(edge)?.error === undefined ? undefined : "error"),
    [guarantees],
  );
  return (
    <Canvas
      graph={graph}
      label={label}
      selection={workbench.selection}
      onSelect={workbench.select}
      onOpen={workbench.open}
      overlays={EDITOR_OVERLAYS}
      edgeHighlight={edgeHighlight}
      {...(canEdit ? { edit: workbench.editing } : {})}
      buttons={
        <>
          {canEdit && <EditTools workbench={workbench} hasCanvas />}
          <MinimapToggle isOn={showMinimap} onToggle={onToggleMinimap} />
        </>
      }
      handle={workbench.canvas}
    >
      {showMinimap && <Minimap graph={graph} />}
      {canEdit ? (
        <ViewportPortal>
          {parseNotes(notes).map((note) => (
            <NoteCard key={note.id} note={note} notes={workbench.notes} />
          ))}
        </ViewportPortal>
      ) : (
        notes !== undefined && <StickyNotes notes={notes} />
      )}
    </Canvas>
  );
}
