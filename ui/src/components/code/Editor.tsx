import { history, historyKeymap, standardKeymap } from "@codemirror/commands";
import { search, searchKeymap } from "@codemirror/search";
import { EditorState, type Extension } from "@codemirror/state";
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { useEffect, useRef } from "react";
import type { CodeTextProps } from "./CodeText";
import { jsonHighlighting } from "./highlight";
import "./code.css";

/** An editor state that round-trips every character. */
export function exactState(text: string, extensions: Extension = []): EditorState {
  return EditorState.create({
    doc: text,
    // By default, `\r\n` would be normalized to `\n`.
    extensions: [EditorState.lineSeparator.of("\n"), extensions],
  });
}

/** The CodeMirror implementation of `CodeText`. */
export function Editor({
  label,
  initial,
  readOnly = false,
  autoFocus = false,
  selection,
  onChange,
}: CodeTextProps) {
  const containerRef = useRef<HTMLDivElement>(null);
  const initialRef = useRef(initial);
  const viewRef = useRef<EditorView>(undefined);
  const onChangeRef = useRef(onChange);
  useEffect(() => {
    onChangeRef.current = onChange;
  });
  useEffect(() => {
    if (!containerRef.current) return;
    const view = new EditorView({
      parent: containerRef.current,
      state: exactState(initialRef.current, [
        lineNumbers(),
        highlightSpecialChars(),
        history(),
        search(),
        keymap.of([...standardKeymap, ...historyKeymap, ...searchKeymap]),
        jsonHighlighting,
        EditorView.lineWrapping,
        EditorView.contentAttributes.of({
          tabindex: "0",
          "aria-label": label,
          "aria-readonly": String(readOnly),
        }),
        EditorState.readOnly.of(readOnly),
        EditorView.updateListener.of((update) => {
          if (update.docChanged) onChangeRef.current?.(update.state.sliceDoc());
        }),
      ]),
    });
    if (autoFocus) view.focus();
    viewRef.current = view;
    return () => view.destroy();
  }, [label, readOnly, autoFocus]);
  useEffect(() => {
    if (!selection) return;
    viewRef.current?.dispatch({
      selection: { anchor: selection.from, head: selection.to },
      scrollIntoView: true,
    });
    viewRef.current?.focus();
  }, [selection]);
  return <div ref={containerRef} className="code" />;
}
