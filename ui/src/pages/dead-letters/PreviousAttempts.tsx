import { Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { letterQuery, type DeadLetter } from "../../api/deadLetters";
import { asProblem } from "../../api/problem";
import { useCan } from "../../app/session";
import { Diff } from "../../forms/Diff";
import { ErrorAlert } from "../../components/ErrorAlert";
import { At } from "../../components/Time";
import { deadLetters as strings } from "../../text/deadLetters";
import { nameOf } from "./letters";
import { differing, forEditing } from "./payload";

/** Maximum previous failures shown. */
const SHOWN_MAX = 5;

type PreviousAttempt = NonNullable<DeadLetter["replay_of"]>;

/** The history of a message that failed again after replay: each failure and the edits made after it. */
export function PreviousAttempts({
  workflow,
  of,
  after,
}: {
  workflow: string;
  of: PreviousAttempt;
  after: string | undefined;
}) {
  return (
    <Stack gap="sm" component="section" aria-label={strings.earlier}>
      <Title order={2}>{strings.earlier}</Title>
      <One workflow={workflow} of={of} after={after} left={SHOWN_MAX} />
    </Stack>
  );
}

interface Props {
  workflow: string;
  of: PreviousAttempt;
  /** The payload that it was replayed with. */
  after: string | undefined;
  left: number;
}

function One({ workflow, of, after, left }: Props) {
  const mayRead = useCan()("getDeadLetter");
  const { data, error } = useQuery({ ...letterQuery(workflow, of.node, of.seq), enabled: mayRead });
  if (error)
    return asProblem(error).isMissing ? (
      <Text size="sm">{strings.earlierGone(nameOf(of), of.attempts)}</Text>
    ) : (
      <ErrorAlert error={error} />
    );
  if (!data) return mayRead ? null : <Text size="sm">{strings.earlierOne(nameOf(of))}</Text>;
  const before = data.content?.payload ?? "";
  const [was, is] = differing(forEditing(before), forEditing(after ?? before));
  return (
    <>
      <Stack gap={4} data-earlier={nameOf(of)}>
        <Text size="sm" c="dimmed">
          {nameOf(of)}, <At ms={data.at_ms} />, {strings.tried(data.attempts)}
        </Text>
        <Text size="sm" style={{ overflowWrap: "anywhere" }}>
          {data.reason || strings.noReason}
        </Text>
        <Text size="sm">{was === is ? strings.replayedAsIs : strings.replayedWith}</Text>
        {was !== is && <Diff before={was} after={is} label={strings.replayedWith} />}
      </Stack>
      {data.replay_of && left > 1 && (
        <One workflow={workflow} of={data.replay_of} after={before} left={left - 1} />
      )}
    </>
  );
}
