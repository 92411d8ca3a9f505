import { useWindowEvent } from "@mantine/hooks";

/** The editor's shortcut handlers. */
export interface EditorKeys {
  readonly add: () => void;
  readonly connect: () => void;
  readonly note: () => void;
  readonly map: () => void;
  readonly remove: () => void;
  readonly undo: () => void;
  readonly redo: () => void;
  readonly save: () => void;
  readonly publish: () => void;
  readonly selectAll: () => void;
  readonly close: () => void;
  readonly copy: () => string | undefined;
  readonly cut: () => string | undefined;
  readonly paste: (text: string) => void;
}

/** Whether focus is in an input or dialog, which handles its own keys. */
function isElsewhere(target: EventTarget | null): boolean {
  if (!(target instanceof Element)) return false;
  return target.closest("input, textarea, select, [contenteditable=true], [role=dialog], .picker") !== null;
}

/** Whether focus is on the canvas or the page itself. Clicking empty canvas focuses the page. */
const isInPicture = (target: EventTarget | null) =>
  target === document.body ||
  (target instanceof Element && (target.closest(".canvas") ?? target.querySelector(".canvas")) !== null);

/**
 * Editor keyboard shortcuts. Single letters work only on the canvas; shortcuts that are hard to trigger by
 * accident work everywhere.
 */
export function useEditorKeys(keys: EditorKeys, canEdit: boolean): void {
  useWindowEvent("keydown", (event) => {
    const mod = event.ctrlKey || event.metaKey;
    const key = event.key.toLowerCase();
    const act = (run: () => void) => {
      event.preventDefault();
      run();
    };
    // These two also work while typing.
    if (mod && key === "s") {
      act(keys.save);
      return;
    }
    if (mod && key === "enter" && canEdit) {
      act(keys.publish);
      return;
    }
    if (isElsewhere(event.target)) return;
    if (key === "escape") {
      act(keys.close);
      return;
    }
    if (key === "m" && !mod && !event.altKey && isInPicture(event.target)) {
      act(keys.map);
      return;
    }
    if (!canEdit) return;
    if (mod && key === "z") {
      act(event.shiftKey ? keys.redo : keys.undo);
      return;
    }
    if (mod && key === "y") {
      act(keys.redo);
      return;
    }
    if (!isInPicture(event.target)) return;
    if (mod && key === "a") {
      act(keys.selectAll);
      return;
    }
    if (mod || event.altKey) return;
    if (key === "+") act(keys.add);
    else if (key === "c") act(keys.connect);
    else if (key === "n") act(keys.note);
    else if (key === "delete" || key === "backspace") act(keys.remove);
  });

  const written = (event: ClipboardEvent, text: string | undefined) => {
    if (text === undefined) return;
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  useWindowEvent("copy", (event) => {
    // Let the browser copy selected text.
    if (isElsewhere(event.target) || document.getSelection()?.toString()) return;
    written(event, keys.copy());
  });
  useWindowEvent("cut", (event) => {
    if (canEdit && !isElsewhere(event.target)) written(event, keys.cut());
  });
  useWindowEvent("paste", (event) => {
    const text = event.clipboardData?.getData("text/plain");
    if (!canEdit || isElsewhere(event.target) || !text) return;
    event.preventDefault();
    keys.paste(text);
  });
}
