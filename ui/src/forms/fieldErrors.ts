import type { ProblemAt } from "../api/problem";
import { childPointer } from "../format/jsonLocation";
import { connectionText } from "../text/connections";

/**
 * Attaches validation errors to their fields. The server reports a missing field on its parent object, so the
 * error is moved to the field.
 */
export function attachToFields(problems: readonly ProblemAt[]): ProblemAt[] {
  return problems.map((problem) => {
    const missing = /^`([^`]+)` is missing/.exec(problem.message)?.[1];
    if (missing === undefined) return problem;

    const message = problem.message.replace(/^`[^`]+` is missing/, connectionText.missing);
    return { ...problem, pointer: childPointer(problem.pointer, missing), message };
  });
}

/** The problems at or below a pointer, relative to it. */
export function problemsAt(problems: readonly ProblemAt[], pointer: string): ProblemAt[] {
  return problems
    .filter((problem) => `${problem.pointer}/`.startsWith(`${pointer}/`))
    .map((problem) => ({ ...problem, pointer: problem.pointer.slice(pointer.length) }));
}
