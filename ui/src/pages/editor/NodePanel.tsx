import { Alert, Stack } from "@mantine/core";
import type { ProblemAt } from "../../api/problem";
import { configOf, schemaOf } from "../../editor/settings";
import type { GraphNode } from "../../editor/graph";
import { ObjectField } from "../../forms/containers";
import { FormContext } from "../../forms/Field";
import { JsonField } from "../../forms/scalars";
import { isObject, type Json } from "../../format/exact";
import { childPointer } from "../../format/jsonLocation";
import { editorText } from "../../text/editor";
import { SampleFields } from "./fields/SampleFields";
import type { Actions } from "./useActions";
import { fieldOf } from "./useFindings";

const text = editorText.node;

const NO_FIELDS: ReadonlyMap<string, string> = new Map();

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
  /** The fields of the sample message, with their values. */
  fields: ReadonlyMap<string, string>;
  readOnly: boolean;
  actions: Actions;
}) {
  const schema = schemaOf(node);
  const fieldErrors = problems.map((problem) => ({
    ...problem,
    pointer: fieldOf(problem.pointer),
  }));
  const form = { root: schema ?? {}, problems: fieldErrors, readOnly, fields: [...fields.keys()] };
  const configPointer = childPointer(pointer, "config");
  const config = {
    label: node.id,
    pointer: configPointer,
    value: configOf(node),
    onChange: (next: Json | undefined) =>
      actions.configure(node.id, isObject(next) ? next : {}, configPointer),
  };
  return (
    <SampleFields fields={readOnly ? NO_FIELDS : fields}>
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
    </SampleFields>
  );
}
