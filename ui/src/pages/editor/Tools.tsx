import { ActionIcon, Tooltip } from "@mantine/core";
import { IconArrowBackUp, IconArrowForwardUp, IconMap, IconNote, IconSitemap } from "@tabler/icons-react";
import { mapText, noteText } from "../../text/bench";
import { editorText } from "../../text/editor";
import type { BenchState } from "./useBench";

const text = editorText.tool;

/** Touch target size in pixels. */
const FINGER = 44;

/** Toolbar buttons that act on the whole draft. */
export function EditTools({ bench, hasPicture }: { bench: BenchState; hasPicture: boolean }) {
  return [
    { label: text.undo, icon: IconArrowBackUp, act: bench.undo },
    { label: text.redo, icon: IconArrowForwardUp, act: bench.redo },
    { label: text.tidy, icon: IconSitemap, act: bench.actions.tidy },
    { label: noteText.add, icon: IconNote, act: bench.notes.add },
  ].map(({ label, icon: Icon, act }) => (
    <Tooltip key={label} label={label}>
      <ActionIcon variant="default" size={hasPicture ? "lg" : FINGER} aria-label={label} onClick={act}>
        <Icon size={18} aria-hidden />
      </ActionIcon>
    </Tooltip>
  ));
}

/** Toggles the minimap. */
export function MapTool({ isOn, onToggle }: { isOn: boolean; onToggle: () => void }) {
  return (
    <Tooltip label={mapText.toggle}>
      <ActionIcon
        variant={isOn ? "light" : "default"}
        size="lg"
        aria-label={mapText.toggle}
        aria-pressed={isOn}
        onClick={onToggle}
      >
        <IconMap size={18} aria-hidden />
      </ActionIcon>
    </Tooltip>
  );
}
