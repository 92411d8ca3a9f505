import { Badge, Drawer, Group, Stack, Text } from "@mantine/core";
import { useQuery, useQueryClient } from "@tanstack/react-query";
import { letterQuery, type DeadLetter, type DeadLetterPage } from "../../api/deadLetters";
import { without } from "../../app/searchParams";
import { useNameOf } from "../../app/names";
import { useCan } from "../../app/session";
import { Facts } from "../../components/Facts";
import { ErrorAlert } from "../../components/ErrorAlert";
import { LinkAnchor } from "../../components/LinkAnchor";
import { Loading } from "../../components/Loaded";
import { ServerMessage } from "../../components/ServerMessage";
import { Ago, At } from "../../components/Time";
import { deadLetters as strings } from "../../text/deadLetters";
import { text } from "../../text/en";
import type { Go } from "./DeadLettersPage";
import { PreviousAttempts } from "./PreviousAttempts";
import { attemptsOf, failingSinceMs, nameOf } from "./letters";
import { PayloadEditor } from "./PayloadEditor";
import { opened } from "./search";

interface Props {
  workflow: string;
  open: string | undefined;
  go: Go;
}

/** A dead letter's cause, payload and actions. */
export function DeadLetterDrawer({ workflow, open, go }: Props) {
  const close = () => go((before) => without(before, "open"));
  const name = opened(open);
  return (
    <Drawer
      opened={name !== undefined}
      onClose={close}
      position="right"
      size="xl"
      title={open === undefined ? undefined : strings.one(open)}
      closeButtonProps={{ "aria-label": text.action.close }}
    >
      {name && <Letter key={open} workflow={workflow} {...name} />}
    </Drawer>
  );
}

/** The dead letter's data from cached lists, which is all that Viewers can see. */
function useListed(workflow: string, name: string): DeadLetter | undefined {
  const client = useQueryClient();
  return client
    .getQueriesData<DeadLetterPage>({ queryKey: ["dead-letters", workflow, "list"] })
    .flatMap(([, page]) => page?.data ?? [])
    .find((deadLetter) => nameOf(deadLetter) === name);
}

function Letter({ workflow, node, seq }: { workflow: string; node: string; seq: number }) {
  const mayRead = useCan()("getDeadLetter");
  const query = useQuery({ ...letterQuery(workflow, node, seq), enabled: mayRead });
  const listed = useListed(workflow, nameOf({ node, seq }));
  const deadLetter = query.data ?? listed;
  return (
    <Stack gap="md">
      {query.error && <ErrorAlert error={query.error} retry={() => void query.refetch()} />}
      {deadLetter && <FailureDetails workflow={workflow} letter={deadLetter} />}
      {!mayRead ? (
        <Text size="sm">{strings.contentsDenied}</Text>
      ) : query.data ? (
        <PayloadEditor workflow={workflow} letter={query.data} />
      ) : (
        query.isPending && <Loading />
      )}
      {deadLetter?.replay_of && (
        <PreviousAttempts
          workflow={workflow}
          of={deadLetter.replay_of}
          after={query.data?.content?.payload}
        />
      )}
    </Stack>
  );
}

/** The cause, then the location, then the other details. */
function FailureDetails({ workflow, letter }: { workflow: string; letter: DeadLetter }) {
  const { at, id } = letter.origin;
  const calledOf = useNameOf();
  const others = letter.sinks.filter((sink) => at !== "sink" || sink !== id);
  return (
    <Stack gap="xs">
      <Text fw={600} style={{ overflowWrap: "anywhere" }}>
        <ServerMessage>{letter.reason || strings.noReason}</ServerMessage>
      </Text>
      <Group gap="xs">
        {letter.state !== "open" && <Badge color="gray">{letter.state}</Badge>}
        {letter.replay_of && (
          <Badge variant="outline" color="red" tt="none" leftSection={<span aria-hidden>↻</span>}>
            {strings.again}
          </Badge>
        )}
        {letter.kind !== "" && (
          <Badge variant="default" tt="none">
            {letter.kind}
          </Badge>
        )}
        <Text size="sm">
          {at === "sink" ? (
            <>
              {strings.atSink}{" "}
              <LinkAnchor to="/sinks/$id" params={{ id }} inherit underline="always">
                {calledOf(at, id)}
              </LinkAnchor>
            </>
          ) : (
            strings.origin(at, id)
          )}
          , {strings.tried(attemptsOf(letter))} <Ago ms={letter.at_ms} />
        </Text>
        <LinkAnchor
          to="/workflows/$id"
          params={{ id: workflow }}
          search={{ journey: `${letter.node}:${letter.seq}` }}
          size="sm"
        >
          {strings.journey}
        </LinkAnchor>
      </Group>
      <Facts
        facts={[
          [strings.messageId, letter.message_id],
          [strings.when, <At key="at" ms={letter.at_ms} />],
          ...(letter.replay_of
            ? ([[strings.firstFailed, <At key="first" ms={failingSinceMs(letter)} />]] as const)
            : []),
          ...(others.length > 0
            ? ([[strings.missedSinks, others.map((sink) => calledOf("sink", sink)).join(", ")]] as const)
            : []),
        ]}
      />
    </Stack>
  );
}
