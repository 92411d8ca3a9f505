import { Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { deadLetterQuery, type DeadLetter } from "../../api/deadLetters";
import { asProblem } from "../../api/problem";
import { useCan } from "../../app/session";
import { Diff } from "../../forms/Diff";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Timestamp } from "../../components/Time";
import { deadLetterText as strings } from "../../text/deadLetters";
import { deadLetterId } from "./letters";
import { differingRange, forEditing } from "./payload";

/** Maximum previous failures shown. */
const SHOWN_MAX = 5;

type PreviousAttempt = NonNullable<DeadLetter["replay_of"]>;

/** The history of a message that failed again after replay: each failure and the edits made after it. */
export function PreviousAttempts({
  workflow,
  attempt,
  after,
}: {
  workflow: string;
  attempt: PreviousAttempt;
  after: string | undefined;
}) {
  return (
    <Stack gap="sm" component="section" aria-label={strings.previousAttempts}>
      <Title order={2}>{strings.previousAttempts}</Title>
      <Attempt workflow={workflow} attempt={attempt} after={after} remaining={SHOWN_MAX} />
    </Stack>
  );
}

interface Props {
  workflow: string;
  attempt: PreviousAttempt;
  /** The payload that it was replayed with. */
  after: string | undefined;
  remaining: number;
}

function Attempt({ workflow, attempt, after, remaining }: Props) {
  const canRead = useCan()("getDeadLetter");
  const { data, error } = useQuery({
    ...deadLetterQuery(workflow, attempt.node, attempt.seq),
    enabled: canRead,
  });
  if (error)
    return asProblem(error).isMissing ? (
      <Text size="sm">{strings.replayOfExpired(deadLetterId(attempt), attempt.attempts)}</Text>
    ) : (
      <ErrorAlert error={error} />
    );
  if (!data) return canRead ? null : <Text size="sm">{strings.replayOf(deadLetterId(attempt))}</Text>;
  const before = data.content?.payload ?? "";
  const [oldText, newText] = differingRange(forEditing(before), forEditing(after ?? before));
  return (
    <>
      <Stack gap={4} data-earlier={deadLetterId(attempt)}>
        <Text size="sm" c="dimmed">
          {deadLetterId(attempt)}, <Timestamp ms={data.at_ms} />, {strings.afterAttempts(data.attempts)}
        </Text>
        <Text size="sm" style={{ overflowWrap: "anywhere" }}>
          {data.reason || strings.noReason}
        </Text>
        <Text size="sm">{oldText === newText ? strings.replayedAsIs : strings.replayedWith}</Text>
        {oldText !== newText && <Diff before={oldText} after={newText} label={strings.replayedWith} />}
      </Stack>
      {data.replay_of && remaining > 1 && (
        <Attempt workflow={workflow} attempt={data.replay_of} after={before} remaining={remaining - 1} />
      )}
    </>
  );
}
