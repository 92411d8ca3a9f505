import { Text } from "@mantine/core";
import type { Judged } from "../../app/verdicts";
import { count, rate } from "../../format/numbers";
import { span } from "../../format/time";
import { LinkAnchor } from "../../parts/LinkAnchor";
import { Said } from "../../parts/Said";
import { dashboardText } from "../../text/dashboard";
import { sums } from "./order";

const words = dashboardText.sentence;

/** A one-sentence summary: the worst workflow's status, or that everything is healthy. */
export function Sentence({ attention, all }: { attention: readonly Judged[]; all: readonly Judged[] }) {
  const [worst, ...others] = attention;
  if (!worst) {
    const { inRate, waiting, oldestMs } = sums(all);
    const old = oldestMs === undefined ? "" : words.oldest(span(oldestMs));
    // The rate is unknown for the first few seconds.
    const comes = inRate === undefined ? undefined : rate(inRate);
    return <Text data-testid="sentence">{words.well(comes, count(waiting), old)}</Text>;
  }
  const { workflow, verdict } = worst;
  return (
    <Text data-testid="sentence" style={{ overflowWrap: "anywhere" }}>
      <LinkAnchor to="/workflows/$id" params={{ id: workflow.id }} fw={600} inherit underline="always">
        {workflow.id}
      </LinkAnchor>{" "}
      {words.is[verdict.standing]}
      {verdict.detail && ": "}
      <Said>{verdict.detail}</Said>.{others.length > 0 && ` ${words.others(others.length)}`}
    </Text>
  );
}
