import { create, useStore } from "zustand";
import { withMember } from "../../forms/schema";
import type { EditSession } from "./session";

/** A sample's origin. Mock data must never be mistaken for a real message (D5). */
export type Origin = "mock" | "pinned" | "live";

/** The message used for previews. */
export interface Sample {
  readonly payload: string;
  readonly origin: Origin;
}

const MOCK_SAMPLE: Sample = {
  payload: '{"id": 1, "item": "book", "amount": 12.50, "customer": {"name": "Ann", "city": "Oslo"}}',
  origin: "mock",
};

const useSamples = create<{ readonly samples: Readonly<Record<string, Sample>> }>(() => ({ samples: {} }));

/** Keeps a workflow's sample message until the tab is closed. */
export function rememberSample(workflow: string, sample: Sample): void {
  useSamples.setState(({ samples }) => ({ samples: { ...samples, [workflow]: sample } }));
}

/** Larger samples stay in memory, so that they cannot make a draft too large to save. */
const SAVED_CHARS_MAX = 32_000;

/** A workflow's sample message. One that the user typed is saved with the draft, but a live one is not. */
export function useSample({ id, draft }: EditSession): [Sample, (next: Sample | undefined) => void] {
  const remembered = useSamples(({ samples }) => samples[id]);
  const saved = useStore(draft, ({ document }) => document["sample"]);

  const setSample = (next = MOCK_SAMPLE) => {
    const { document, replace } = draft.getState();
    const isSaved = next.origin === "pinned" && next.payload.length <= SAVED_CHARS_MAX;
    rememberSample(id, next);
    replace(withMember(document, "sample", isSaved ? next.payload : undefined));
  };
  return [
    remembered ?? (typeof saved === "string" ? { payload: saved, origin: "pinned" } : MOCK_SAMPLE),
    setSample,
  ];
}

/** Moves a draft's sample message to the workflow that it was published as. */
export function keepSample({ id, draft }: EditSession, workflow: string): void {
  const saved = draft.getState().document["sample"];
  const { [id]: remembered, ...samples } = useSamples.getState().samples;
  useSamples.setState({ samples });

  if (remembered) rememberSample(workflow, remembered);
  else if (typeof saved === "string") rememberSample(workflow, { payload: saved, origin: "pinned" });
}
