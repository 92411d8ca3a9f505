import { queryOptions, type QueryClient } from "@tanstack/react-query";
import { api, data, csrfHeader } from "../../api/client";
import { letterQuery, lettersQuery, type DeadLetter, type LetterFilter } from "../../api/deadLetters";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { correctionText as text } from "../../text/deadLetters";
import { sampleOf, viewOf } from "../workflow/trace/sample";
import { indented } from "./payload";
import { opened } from "./search";

/** Number of messages previewed. */
const SHOWN = 3;

export interface Corrected {
  readonly letter: DeadLetter;
  readonly before: string;
  readonly after?: string;
  readonly error?: string;
}

/** The first few affected dead letters, with their messages. */
export const examplesQuery = (
  client: QueryClient,
  workflow: string,
  filter: LetterFilter,
  picked: SelectedIds,
) => {
  const names = [...picked].slice(0, SHOWN);
  return queryOptions({
    queryKey: ["dead-letters", workflow, "examples", filter, names],
    queryFn: async () => {
      const found =
        names.length > 0
          ? names.flatMap((name) => opened(name) ?? [])
          : (await client.query(lettersQuery(workflow, filter, { limit: SHOWN }))).data.slice(0, SHOWN);
      return Promise.all(found.map(({ node, seq }) => client.query(letterQuery(workflow, node, seq))));
    },
  });
};

/** Runs a program on some dead letters for the preview. */
export const correctedQuery = (deadLetters: readonly DeadLetter[], program: string) =>
  queryOptions({
    queryKey: ["corrected", deadLetters.map(({ node, seq }) => `${node}/${seq}`), program],
    enabled: program !== "" && deadLetters.length > 0,
    placeholderData: (before) => before,
    queryFn: () => Promise.all(deadLetters.map((deadLetter) => corrected(deadLetter, program))),
  });

/** Runs the program on one dead letter by tracing it through a single-step graph. */
async function corrected(deadLetter: DeadLetter, vrl: string): Promise<Corrected> {
  const view = viewOf(deadLetter);
  if (!view) return { letter: deadLetter, before: "", error: text.nothing };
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
  const step = steps.find((each) => each.node === "correct");
  const [output] = step?.outputs ?? [];
  if (!output) return { letter: deadLetter, before, error: step?.error?.message ?? text.dropped };
  return { letter: deadLetter, before, after: indented(output.message.payload) };
}
