import { useWindowEvent } from "@mantine/hooks";

/** The editor's shortcut handlers. */
export interface EditorKeys {
  readonly add: () => void;
  readonly connect: () => void;
  readonly note: () => void;
  readonly toggleMinimap: () => void;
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
function isInInputOrDialog(target: EventTarget | null): boolean {
  if (!(target instanceof Element)) return false;
  return target.closest("input, textarea, select, [contenteditable=true], [role=dialog], .picker") !== null;
}

/** Whether focus is on the canvas or the page itself. Clicking empty canvas focuses the page. */
const isOnCanvas = (target: EventTarget | null) =>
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
    const handle = (run: () => void) => {
      event.preventDefault();
      run();
    };
    // These two also work while typing.
    if (mod && key === "s") {
      handle(keys.save);
      return;
    }
    if (mod && key === "enter" && canEdit) {
      handle(keys.publish);
      return;
    }
    if (isInInputOrDialog(event.target)) return;
    if (key === "escape") {
      handle(keys.close);
      return;
    }
    if (key === "m" && !mod && !event.altKey && isOnCanvas(event.target)) {
      handle(keys.toggleMinimap);
      return;
    }
    if (!canEdit) return;
    if (mod && key === "z") {
      handle(event.shiftKey ? keys.redo : keys.undo);
      return;
    }
    if (mod && key === "y") {
      handle(keys.redo);
      return;
    }
    if (!isOnCanvas(event.target)) return;
    if (mod && key === "a") {
      handle(keys.selectAll);
      return;
    }
    if (mod || event.altKey) return;
    if (key === "+") handle(keys.add);
    else if (key === "c") handle(keys.connect);
    else if (key === "n") handle(keys.note);
    else if (key === "delete" || key === "backspace") handle(keys.remove);
  });

  const writeClipboard = (event: ClipboardEvent, text: string | undefined) => {
    if (text === undefined) return;
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  useWindowEvent("copy", (event) => {
    // Let the browser copy selected text.
    if (isInInputOrDialog(event.target) || document.getSelection()?.toString()) return;
    writeClipboard(event, keys.copy());
  });
  useWindowEvent("cut", (event) => {
    if (canEdit && !isInInputOrDialog(event.target)) writeClipboard(event, keys.cut());
  });
  useWindowEvent("paste", (event) => {
    const text = event.clipboardData?.getData("text/plain");
    if (!canEdit || isInInputOrDialog(event.target) || !text) return;
    event.preventDefault();
    keys.paste(text);
  });
}
