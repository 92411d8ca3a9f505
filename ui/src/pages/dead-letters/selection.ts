import type { Job, DeadLetterFilter, Selection } from "../../api/deadLetters";
import type { SelectedIds } from "../../components/selection/selectedIds";

/** Maximum sequence numbers per request. */
const SEQS_MAX = 10_000;

/** The job requests: the selected rows grouped by node, or all matches if none is selected. */
export function selections(selected: SelectedIds, filter: DeadLetterFilter): Selection[] {
  if (selected.size === 0) {
    const { node, origin, kind, reason } = filter;
    return [
      {
        all: true,
        ...(node === undefined ? {} : { node }),
        ...(origin === undefined ? {} : { origin }),
        ...(kind === undefined ? {} : { kind }),
        ...(reason === undefined ? {} : { reason }),
      },
    ];
  }
  const byNode = new Map<string, number[]>();
  for (const name of selected) {
    const cut = name.lastIndexOf("/");
    const node = name.slice(0, cut);
    byNode.set(node, [...(byNode.get(node) ?? []), Number(name.slice(cut + 1))]);
  }
  return [...byNode].flatMap(([node, seqs]) => {
    seqs.sort((a, b) => a - b);
    return Array.from({ length: Math.ceil(seqs.length / SEQS_MAX) }, (_, index) => ({
      node,
      seqs: seqs.slice(index * SEQS_MAX, (index + 1) * SEQS_MAX),
      all: false,
    }));
  });
}

/** The number of dead letters that a job has processed, whatever the outcome. */
export function processedCount(job: Pick<Job, "changed" | "skipped" | "failed">): number {
  return job.changed + job.skipped + job.failed;
}
