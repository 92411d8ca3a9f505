import { Button, Group, Text } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { setCsrf } from "../../api/client";
import { endSession, logOutEverywhere, sessionsQuery, type Session } from "../../api/users";
import { closeStream } from "../../app/live";
import { useMe } from "../../app/session";
import { Confirm } from "../../components/Confirm";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loaded } from "../../components/Loaded";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { profileText } from "../../text/users";

const strings = profileText.sessions;

/** The current user's sessions, which can be ended individually or all at once. */
export function Sessions() {
  const me = useMe();
  const query = useQuery(sessionsQuery);
  const client = useQueryClient();
  const end = useMutation({
    mutationFn: endSession,
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: sessionsQuery.queryKey });
      notifications.show({ message: strings.ended, color: "teal" });
    },
  });
  const columns: Column<Session>[] = [
    { key: "address", label: strings.address, cell: (session) => session.address },
    { key: "opened", label: strings.loggedIn, cell: (session) => <Ago ms={session.opened_at} /> },
    { key: "seen", label: strings.lastActive, cell: (session) => <Ago ms={session.seen_at} /> },
    {
      key: "end",
      label: strings.end,
      hideHeader: true,
      alignEnd: true,
      cell: (session) =>
        session.current ? (
          <Text span size="sm" c="dimmed">
            {strings.current}
          </Text>
        ) : (
          <Button
            size="xs"
            variant="default"
            aria-label={strings.endLabel(session.address)}
            loading={end.isPending && end.variables === session.id}
            onClick={() => end.mutate(session.id)}
          >
            {strings.end}
          </Button>
        ),
    },
  ];
  return (
    <>
      <Loaded query={query}>
        {({ data }) => (
          <StackTable
            label={strings.title}
            rows={data.filter((session) => session.user === me.username)}
            columns={columns}
            rowKey={(session) => session.id}
          />
        )}
      </Loaded>
      {end.error && <ErrorAlert error={end.error} />}
      <LogOutEverywhere />
    </>
  );
}

function LogOutEverywhere() {
  const [isConfirming, confirmation] = useDisclosure(false);
  const client = useQueryClient();
  const navigate = useNavigate();
  const logOut = useMutation({
    mutationFn: logOutEverywhere,
    onSuccess: async () => {
      closeStream();
      setCsrf("");
      client.clear();
      await navigate({ to: "/login" });
    },
  });
  return (
    <Group>
      <Button variant="default" onClick={confirmation.open}>
        {strings.submit}
      </Button>
      {isConfirming && (
        <Confirm
          danger
          title={strings.confirmTitle}
          submit={strings.submit}
          pending={logOut.isPending}
          error={logOut.error}
          onConfirm={() => logOut.mutate()}
          onClose={confirmation.close}
        >
          {strings.confirm}
        </Confirm>
      )}
    </Group>
  );
}
