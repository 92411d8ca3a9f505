import type { TableStatus } from "../../../api/tables";
import { capitalized, clausesOf } from "../../../format/clauses";
import { tablesText } from "../../../text/tables";

const text = tablesText.reasons;

type Divergence = TableStatus["divergences"][number];

export type Remedy = NonNullable<Divergence["remedy"]> | "editSource";

/** Why a table needs attention. */
export interface TableProblem {
  readonly reason: string;
  /** What the user must do before the remedy works. */
  readonly advice: string;
  /** Absent while a repair is under way. */
  readonly remedy: Remedy | undefined;
  readonly divergence?: Divergence;
}

/** The node words its advice for the command line. Here a button takes its place. */
const REPAIR_COMMAND = /run `hermod verify[^`]*--repair`/;
const BUTTON_ADVICE = /^(run `hermod |request a snapshot)/;

function remedyOf({ cause, remedy, repairing }: Divergence): Remedy | undefined {
  if (repairing) return undefined;
  // Version 0.2.0 names no remedy.
  return remedy ?? (cause === "dead_letters" ? "replay" : "snapshot");
}

function explain(message: string) {
  const [reason = "", ...advice] = clausesOf(message)
    .filter((clause) => !BUTTON_ADVICE.test(clause))
    .map((clause) => `${capitalized(clause.replace(REPAIR_COMMAND, text.repairIt))}.`);
  return { reason, advice: advice.join(" ") };
}

/** Lists what keeps a table's copies from being right, each with what fixes it. */
export function problemsOf({ not_captured: notCaptured, paused, divergences }: TableStatus): TableProblem[] {
  if (notCaptured != null) return [{ ...explain(notCaptured), remedy: "editSource" }];

  const problems: TableProblem[] = paused == null ? [] : [{ ...explain(paused), remedy: "replay" }];
  for (const divergence of divergences) {
    // The pause already explains the dead letters.
    if (paused != null && divergence.cause === "dead_letters") continue;
    problems.push({ ...explain(divergence.reason), remedy: remedyOf(divergence), divergence });
  }
  return problems;
}
