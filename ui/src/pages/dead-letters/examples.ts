import { queryOptions, type QueryClient } from "@tanstack/react-query";
import { api, data, csrfHeader } from "../../api/client";
import {
  deadLetterQuery,
  deadLettersQuery,
  type DeadLetter,
  type DeadLetterFilter,
} from "../../api/deadLetters";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { transformText as text } from "../../text/deadLetters";
import { sampleOf, viewOf } from "../workflow/trace/sample";
import { indented } from "./payload";
import { parseDeadLetterId } from "./search";

/** Number of messages previewed. */
const MAX_SHOWN = 3;

export interface TransformPreview {
  readonly deadLetter: DeadLetter;
  readonly before: string;
  readonly after?: string;
  readonly error?: string;
}

/** The first few affected dead letters, with their messages. */
export const examplesQuery = (
  client: QueryClient,
  workflow: string,
  filter: DeadLetterFilter,
  selected: SelectedIds,
) => {
  const names = [...selected].slice(0, MAX_SHOWN);
  return queryOptions({
    queryKey: ["dead-letters", workflow, "examples", filter, names],
    queryFn: async () => {
      const ids =
        names.length > 0
          ? names.flatMap((name) => parseDeadLetterId(name) ?? [])
          : (await client.query(deadLettersQuery(workflow, filter, { limit: MAX_SHOWN }))).data.slice(
              0,
              MAX_SHOWN,
            );
      return Promise.all(ids.map(({ node, seq }) => client.query(deadLetterQuery(workflow, node, seq))));
    },
  });
};

/** Runs a program on some dead letters for the preview. */
export const transformPreviewQuery = (deadLetters: readonly DeadLetter[], program: string) =>
  queryOptions({
    queryKey: ["corrected", deadLetters.map(({ node, seq }) => `${node}/${seq}`), program],
    enabled: program !== "" && deadLetters.length > 0,
    placeholderData: (before) => before,
    queryFn: () => Promise.all(deadLetters.map((deadLetter) => previewTransform(deadLetter, program))),
  });

/** Runs the program on one dead letter by tracing it through a single-step graph. */
async function previewTransform(deadLetter: DeadLetter, vrl: string): Promise<TransformPreview> {
  const view = viewOf(deadLetter);
  if (!view) return { deadLetter, before: "", error: text.noMessage };
  const before = indented(view.payload);
  const workflow = {
    nodes: [
      { id: "in", type: "source" },
      { id: "correct", type: "mapping", config: { vrl } },
      { id: "out", type: "sink", ref_id: "out" },
    ],
    edges: [
      { id: "a", source_id: "in", target_id: "correct" },
      { id: "b", source_id: "correct", target_id: "out" },
    ],
  };
  const body = { workflow, message: sampleOf(view) };
  const { steps } = await data(api.POST("/api/workflows/trace", { params: csrfHeader, body }));
  const step = steps.find((step) => step.node === "correct");
  const [output] = step?.outputs ?? [];
  if (!output) return { deadLetter, before, error: step?.error?.message ?? text.dropped };
  return { deadLetter, before, after: indented(output.message.payload) };
}
