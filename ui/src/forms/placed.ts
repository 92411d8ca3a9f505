import type { ProblemAt } from "../api/problem";
import { below } from "../format/place";

/**
 * Attaches validation errors to their fields. The server reports a missing field on its parent object, so the
 * error is moved to the field.
 */
export function placed(problems: readonly ProblemAt[]): ProblemAt[] {
  return problems.map((problem) => {
    const missing = /^`([^`]+)` is missing/.exec(problem.message)?.[1];
    return missing === undefined ? problem : { ...problem, pointer: below(problem.pointer, missing) };
  });
}
