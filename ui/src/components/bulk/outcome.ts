import { asProblem, type Problem } from "../../api/problem";
import { bulkText } from "../../text/bulk";

/** The result for one item, with the reason if it was skipped or failed. */
export type Outcome = { readonly status: "done" } | SkippedOrFailed;

export interface SkippedOrFailed {
  readonly status: "skipped" | "failed";
  readonly reason: string;
}

export const DONE: Outcome = { status: "done" };

export const skipped = (reason: string): Outcome => ({ status: "skipped", reason });

export const failed = (reason: string): Outcome => ({
  status: "failed",
  reason: reason || bulkText.reasons.unknown,
});

/** Applies an action to one item. `expected` gives the skip reason for errors that are not failures. */
export async function attempt(
  change: () => Promise<Outcome>,
  expected: (problem: Problem) => string | undefined = () => undefined,
): Promise<Outcome> {
  try {
    return await change();
  } catch (error) {
    const problem = asProblem(error);
    if (problem.isMissing) return skipped(bulkText.reasons.alreadyDeleted);
    if (problem.isConflict) return skipped(bulkText.reasons.conflict);
    const reason = expected(problem);
    if (reason !== undefined) return skipped(reason);
    // These errors would affect every remaining item too.
    if (problem.isUnreachable || problem.status === 401) throw problem;
    // A specific validation error is more useful than the summary.
    return failed(problem.errors.find(({ warning }) => !warning)?.message ?? problem.message);
  }
}
