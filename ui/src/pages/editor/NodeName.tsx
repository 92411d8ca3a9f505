import { TextInput } from "@mantine/core";
import { useState } from "react";
import type { Graph } from "../../editor/graph";
import { editorText } from "../../text/editor";

const text = editorText.node;

/** A step's name. Applied on blur if it is unique. */
export function NodeName({
  id,
  graph,
  readOnly,
  onRename,
}: {
  id: string;
  graph: Graph;
  readOnly: boolean;
  onRename: (to: string) => void;
}) {
  const [inputText, setInputText] = useState(id);
  const newId = inputText.trim();
  const isTaken = newId !== id && graph.nodes.some((node) => node.id === newId);
  const commit = () => {
    if (newId === "" || newId === id || isTaken) setInputText(id);
    else onRename(newId);
  };
  return (
    <TextInput
      aria-label={text.name}
      variant="unstyled"
      autoComplete="off"
      readOnly={readOnly}
      value={inputText}
      error={isTaken && text.taken}
      onChange={(event) => setInputText(event.currentTarget.value)}
      onBlur={commit}
      onKeyDown={(event) => {
        if (event.key === "Enter") event.currentTarget.blur();
      }}
      styles={{ input: { fontWeight: 600, fontSize: "1rem" } }}
      style={{ flex: 1, minWidth: 0 }}
    />
  );
}
