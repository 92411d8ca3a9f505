import { Badge, Drawer, Group, Stack, Text } from "@mantine/core";
import { useQuery, useQueryClient } from "@tanstack/react-query";
import { deadLetterQuery, type DeadLetter, type DeadLetterPage } from "../../api/deadLetters";
import { asProblem } from "../../api/problem";
import { without } from "../../app/searchParams";
import { useNameOf } from "../../app/names";
import { useCan } from "../../app/session";
import { Facts } from "../../components/Facts";
import { ErrorAlert } from "../../components/ErrorAlert";
import { LinkAnchor } from "../../components/LinkAnchor";
import { Loading } from "../../components/Loaded";
import { ServerMessage } from "../../components/ServerMessage";
import { Ago, Timestamp } from "../../components/Time";
import { deadLetterText as strings } from "../../text/deadLetters";
import { text } from "../../text/en";
import type { UpdateSearch } from "./DeadLettersPage";
import { PreviousAttempts } from "./PreviousAttempts";
import { attemptsOf, failingSinceMs, deadLetterId } from "./letters";
import { PayloadEditor } from "./PayloadEditor";
import { parseDeadLetterId } from "./search";

interface Props {
  workflow: string;
  open: string | undefined;
  updateSearch: UpdateSearch;
}

/** A dead letter's cause, payload and actions. */
export function DeadLetterDrawer({ workflow, open, updateSearch }: Props) {
  const close = () => updateSearch((before) => without(before, "open"));
  const name = parseDeadLetterId(open);
  return (
    <Drawer
      opened={name !== undefined}
      onClose={close}
      position="right"
      size="xl"
      title={open === undefined ? undefined : strings.itemTitle(open)}
      closeButtonProps={{ "aria-label": text.action.close }}
    >
      {name && <DeadLetterDetails key={open} workflow={workflow} {...name} />}
    </Drawer>
  );
}

/** The dead letter's data from cached lists, which is all that Viewers can see. */
function useListed(workflow: string, name: string): DeadLetter | undefined {
  const client = useQueryClient();
  return client
    .getQueriesData<DeadLetterPage>({ queryKey: ["dead-letters", workflow, "list"] })
    .flatMap(([, page]) => page?.data ?? [])
    .find((deadLetter) => deadLetterId(deadLetter) === name);
}

function DeadLetterDetails({ workflow, node, seq }: { workflow: string; node: string; seq: number }) {
  const canRead = useCan()("getDeadLetter");
  const query = useQuery({ ...deadLetterQuery(workflow, node, seq), enabled: canRead });
  const listed = useListed(workflow, deadLetterId({ node, seq }));
  const deadLetter = query.data ?? listed;
  // The log drops a closed dead letter as soon as no older one is open.
  if (query.error && asProblem(query.error).isMissing) return <Text role="status">{strings.gone}</Text>;

  return (
    <Stack gap="md">
      {query.error && <ErrorAlert error={query.error} retry={() => void query.refetch()} />}
      {deadLetter && <FailureDetails workflow={workflow} deadLetter={deadLetter} />}
      {!canRead ? (
        <Text size="sm">{strings.contentsDenied}</Text>
      ) : query.data ? (
        <PayloadEditor workflow={workflow} deadLetter={query.data} />
      ) : (
        query.isPending && <Loading />
      )}
      {deadLetter?.replay_of && (
        <PreviousAttempts
          workflow={workflow}
          attempt={deadLetter.replay_of}
          after={query.data?.content?.payload}
        />
      )}
    </Stack>
  );
}

/** The cause, then the location, then the other details. */
function FailureDetails({ workflow, deadLetter }: { workflow: string; deadLetter: DeadLetter }) {
  const { at, id } = deadLetter.origin;
  const displayName = useNameOf();
  const others = deadLetter.sinks.filter((sink) => at !== "sink" || sink !== id);
  return (
    <Stack gap="xs">
      <Text fw={600} style={{ overflowWrap: "anywhere" }}>
        <ServerMessage>{deadLetter.reason || strings.noReason}</ServerMessage>
      </Text>
      <Group gap="xs">
        {deadLetter.state !== "open" && <Badge color="gray">{deadLetter.state}</Badge>}
        {deadLetter.replay_of && (
          <Badge variant="outline" color="red" tt="none" leftSection={<span aria-hidden>↻</span>}>
            {strings.failedAgain}
          </Badge>
        )}
        {deadLetter.kind !== "" && (
          <Badge variant="default" tt="none">
            {deadLetter.kind}
          </Badge>
        )}
        <Text size="sm">
          {at === "sink" ? (
            <>
              {strings.atSink}{" "}
              <LinkAnchor to="/sinks/$id" params={{ id }} inherit underline="always">
                {displayName(at, id)}
              </LinkAnchor>
            </>
          ) : (
            strings.origin(at, id)
          )}
          , {strings.afterAttempts(attemptsOf(deadLetter))}, <Ago ms={deadLetter.at_ms} />
        </Text>
        <LinkAnchor
          to="/workflows/$id"
          params={{ id: workflow }}
          search={{ journey: `${deadLetter.node}:${deadLetter.seq}` }}
          size="sm"
        >
          {strings.trace}
        </LinkAnchor>
      </Group>
      <Facts
        facts={[
          [strings.messageId, deadLetter.message_id],
          [strings.time, <Timestamp key="at" ms={deadLetter.at_ms} />],
          ...(deadLetter.replay_of
            ? ([[strings.firstFailed, <Timestamp key="first" ms={failingSinceMs(deadLetter)} />]] as const)
            : []),
          ...(others.length > 0
            ? ([[strings.missedSinks, others.map((sink) => displayName("sink", sink)).join(", ")]] as const)
            : []),
        ]}
      />
    </Stack>
  );
}
