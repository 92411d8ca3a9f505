import { Alert, Stack, TextInput } from "@mantine/core";
import { useState } from "react";
import type { ProblemAt } from "../../api/problem";
import { configOf, schemaOf } from "../../editor/settings";
import type { Graph, GraphNode } from "../../editor/graph";
import { ObjectField } from "../../forms/containers";
import { FormContext } from "../../forms/Field";
import { JsonField } from "../../forms/scalars";
import { isObject, type Json } from "../../format/exact";
import { childPointer } from "../../format/jsonLocation";
import { editorText } from "../../text/editor";
import type { Actions } from "./useActions";
import { fieldOf } from "./useFindings";

const text = editorText.node;

/** The settings form of a processing step. */
export function NodeSettings({
  node,
  pointer,
  problems,
  fields,
  readOnly,
  actions,
}: {
  node: GraphNode;
  /** The step's JSON pointer in the document. */
  pointer: string;
  problems: readonly ProblemAt[];
  fields: readonly string[];
  readOnly: boolean;
  actions: Actions;
}) {
  const schema = schemaOf(node);
  const fieldErrors = problems.map((problem) => ({
    ...problem,
    pointer: fieldOf(problem.pointer),
  }));
  const form = { root: schema ?? {}, problems: fieldErrors, readOnly, fields };
  const configPointer = childPointer(pointer, "config");
  const config = {
    label: node.id,
    pointer: configPointer,
    value: configOf(node),
    onChange: (next: Json | undefined) =>
      actions.configure(node.id, isObject(next) ? next : {}, configPointer),
  };
  return (
    <FormContext value={form}>
      {schema ? (
        <ObjectField {...config} schema={schema} />
      ) : (
        <Stack gap="sm">
          <Alert color="yellow">{text.unknown(node.type)}</Alert>
          <JsonField {...config} schema={{}} />
        </Stack>
      )}
    </FormContext>
  );
}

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
