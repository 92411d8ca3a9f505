import { Alert, Stack } from "@mantine/core";
import { useState } from "react";
import type { ProblemAt } from "../../api/problem";
import type { DraftStore } from "../../editor/draft";
import { invalidEntries } from "../../editor/graph";
import { Problems } from "../../forms/Problems";
import { isObject, parseExact, printExact } from "../../format/exact";
import { locate, type JsonLocation } from "../../format/jsonLocation";
import { CodeText } from "../../components/code/CodeText";
import { editorText } from "../../text/editor";

const text = editorText.asText;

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
  const [typed, setTyped] = useState(() => printExact(draft.getState().document));
  const [initial] = useState(typed);
  const [error, setError] = useState<string>();
  const [marked, setMarked] = useState<JsonLocation>();
  const write = (next: string) => {
    setTyped(next);
    try {
      const document = parseExact(next);
      const odd = isObject(document) ? invalidEntries(document) : ["/"];
      setError(odd.length > 0 ? text.strays(odd.join(", ")) : undefined);
      if (isObject(document) && odd.length === 0) draft.getState().edit(() => document, "text");
    } catch (thrown) {
      setError(`${text.syntax}: ${thrown instanceof Error ? thrown.message : String(thrown)}`);
    }
  };
  return (
    <Stack gap="xs" p="sm" h="100%" style={{ overflowY: "auto" }}>
      {error !== undefined && <Alert color="red" role="alert" p="xs" title={error} />}
      <CodeText label={text.label} initial={initial} readOnly={readOnly} marked={marked} onChange={write} />
      <Problems
        title={editorText.problems.title}
        problems={problems}
        line={(pointer) => locate(typed, pointer)?.line}
        onGo={(pointer) => setMarked(locate(typed, pointer))}
      />
    </Stack>
  );
}
