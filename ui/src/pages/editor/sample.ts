import { create } from "zustand";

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

const useStore = create<{ readonly samples: Readonly<Record<string, Sample>> }>(() => ({ samples: {} }));

/** A workflow's sample message. It is kept in memory only. */
export function useSample(workflow: string): [Sample, (next: Sample | undefined) => void] {
  const sample = useStore(({ samples }) => samples[workflow]) ?? MOCK_SAMPLE;
  return [
    sample,
    (next) =>
      useStore.setState(({ samples }) => ({ samples: { ...samples, [workflow]: next ?? MOCK_SAMPLE } })),
  ];
}
