import type { ProblemAt } from "../api/problem";
import { childPointer } from "../format/jsonLocation";

/**
 * Attaches validation errors to their fields. The server reports a missing field on its parent object, so the
 * error is moved to the field.
 */
export function attachToFields(problems: readonly ProblemAt[]): ProblemAt[] {
  return problems.map((problem) => {
    const missing = /^`([^`]+)` is missing/.exec(problem.message)?.[1];
    return missing === undefined ? problem : { ...problem, pointer: childPointer(problem.pointer, missing) };
  });
}
