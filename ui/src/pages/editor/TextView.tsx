import { Alert, Stack } from "@mantine/core";
import { useState } from "react";
import type { ProblemAt } from "../../api/problem";
import type { DraftStore } from "../../editor/draft";
import { withWorkflow, workflowOf } from "../../editor/drafted";
import { graphOf, invalidEntries } from "../../editor/graph";
import { describeInGraph } from "../../editor/problems";
import { Problems } from "../../forms/Problems";
import { isObject, parseExact, printExact } from "../../format/exact";
import { locate, type JsonLocation } from "../../format/jsonLocation";
import { CodeText } from "../../components/code/CodeText";
import { editorText } from "../../text/editor";

const text = editorText.jsonView;

/**
 * The draft as JSON. Valid text updates the draft; invalid text shows an error and stays in the editor only.
 */
export function TextView({
  draft,
  readOnly,
  problems,
}: {
  draft: DraftStore;
  readOnly: boolean;
  problems: readonly ProblemAt[];
}) {
  const [inputText, setInputText] = useState(() => printExact(workflowOf(draft.getState().document)));
  const [initial] = useState(inputText);
  const [error, setError] = useState<string>();
  const [selection, setSelection] = useState<JsonLocation>();
  const write = (next: string) => {
    setInputText(next);
    try {
      const document = parseExact(next);
      const invalid = isObject(document) ? invalidEntries(document) : ["/"];
      setError(invalid.length > 0 ? text.invalidEntries(invalid.join(", ")) : undefined);
      if (isObject(document) && invalid.length === 0)
        draft.getState().edit((before) => withWorkflow(before, document), "text");
    } catch (thrown) {
      setError(`${text.syntax}: ${thrown instanceof Error ? thrown.message : String(thrown)}`);
    }
  };
  return (
    <Stack gap="xs" p="sm" h="100%" style={{ overflowY: "auto" }}>
      {error !== undefined && <Alert color="red" role="alert" p="xs" title={error} />}
      <CodeText
        label={text.label}
        initial={initial}
        readOnly={readOnly}
        selection={selection}
        onChange={write}
      />
      <Problems
        title={editorText.problems.title}
        problems={problems}
        describe={(pointer) => describeInGraph(graphOf(draft.getState().document), pointer)}
        line={(pointer) => locate(inputText, pointer)?.line}
        onNavigate={(pointer) => setSelection(locate(inputText, pointer))}
      />
    </Stack>
  );
}
