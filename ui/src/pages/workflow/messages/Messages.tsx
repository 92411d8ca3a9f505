import { Button, Group, Stack, Text, TextInput, UnstyledButton } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import { useInfiniteQuery, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { messageQuery, messagesQuery, type RetainedMessage, type MessageFilter } from "../../../api/messages";
import type { LoadedWorkflow } from "../../../api/workflows";
import { without } from "../../../app/searchParams";
import { useNow } from "../../../app/clock";
import { useLive } from "../../../app/live";
import { useNameOf } from "../../../app/names";
import { span } from "../../../format/time";
import { Empty } from "../../../components/Empty";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { LinkAnchor } from "../../../components/LinkAnchor";
import { Loaded, Loading } from "../../../components/Loaded";
import { RequirePermission } from "../../../components/RequirePermission";
import { StackTable, type Column } from "../../../components/StackTable";
import { At } from "../../../components/Time";
import { traceText } from "../../../text/trace";
import { messagesText as text } from "../../../text/messages";
import { unitText } from "../../../text/units";
import { MessageTrace } from "../trace/MessageTrace";
import { Panel } from "../Panel";
import type { WorkflowSearch } from "../search";
import { useWorkflowNavigation } from "../useWorkflowNavigation";
import { listed, older, waitsFor, type SequenceRange } from "./sequences";
import { ResendDialog } from "./ResendDialog";
import { timeRangeOf, TimeRangeFields, type TimeRange } from "./TimeRangeFields";

const nowhere = () => undefined;

/** Retained messages, searchable by time and text, with their delivery status. */
export function Messages({ loaded, search }: { loaded: LoadedWorkflow; search: WorkflowSearch }) {
  return (
    <RequirePermission operation="listMessages" role="Editor">
      <Found loaded={loaded} search={search} />
    </RequirePermission>
  );
}

function Found({ loaded, search }: { loaded: LoadedWorkflow; search: WorkflowSearch }) {
  const { id } = loaded.view;
  const { contains } = search;
  const times = timeRangeOf(search);
  const { change } = useWorkflowNavigation(id);
  const [typed, setTyped] = useState(contains ?? "");
  const find = useDebouncedCallback((value: string) => {
    change((before) => ({ ...without(before, "contains"), ...(value === "" ? {} : { contains: value }) }));
  }, 300);
  const during = ({ since, until }: TimeRange) =>
    change((before) => ({
      ...without(before, "at", "since", "until"),
      ...(since === undefined ? {} : { since }),
      ...(until === undefined ? {} : { until }),
    }));
  const filter: MessageFilter = {
    ...(contains ? { contains } : {}),
    ...(times.since === undefined ? {} : { from_ms: times.since }),
    ...(times.until === undefined ? {} : { until_ms: times.until }),
  };
  const query = useInfiniteQuery(messagesQuery(id, filter));
  const status = useLive((live) => live.metricsByWorkflow[id]?.status) ?? loaded.view.status;
  const [opened, setOpened] = useState<RetainedMessage>();
  // The list may change during a resend.
  const [sending, setSending] = useState<{
    seqs: SequenceRange;
    first: number | undefined;
    node: string | null | undefined;
  }>();
  const messages = query.data?.pages.flatMap((page) => page.data) ?? [];
  const seqs = listed(messages, status?.node);
  const hasTimes = (times.since ?? times.until) !== undefined;
  const isNarrow = contains !== undefined || hasTimes;
  return (
    <Stack gap="sm" component="section" aria-label={text.title}>
      <Group align="flex-end">
        <TextInput
          label={text.contains}
          w={{ base: "100%", xs: 320 }}
          value={typed}
          onChange={(event) => {
            setTyped(event.currentTarget.value);
            find(event.currentTarget.value);
          }}
        />
        <TimeRangeFields times={times} onChange={during} />
        {hasTimes && (
          <Button variant="default" onClick={() => during({ since: undefined, until: undefined })}>
            {text.anyTime}
          </Button>
        )}
        {seqs && status?.state === "running" && (
          <Button
            variant="default"
            onClick={() =>
              setSending({ seqs, first: older(query.data?.pages ?? [], status.node), node: status.node })
            }
          >
            {text.again.open}
          </Button>
        )}
      </Group>
      {query.error && <ErrorAlert error={query.error} retry={() => void query.refetch()} />}
      {query.isPending && <Loading />}
      {query.data && messages.length === 0 && !query.hasNextPage && (
        <None id={id} isKept={isNarrow && loaded.document["keep"] != null} />
      )}
      {messages.length > 0 && <Rows id={id} rows={messages} status={status} onOpen={setOpened} />}
      {query.hasNextPage && (
        <Button
          variant="subtle"
          style={{ alignSelf: "start" }}
          loading={query.isFetchingNextPage}
          onClick={() => void query.fetchNextPage()}
        >
          {text.older}
        </Button>
      )}
      {opened && (
        <Panel title={traceText.title(opened.message.id)} onClose={() => setOpened(undefined)}>
          <Opened id={id} message={opened} />
        </Panel>
      )}
      {sending && (
        <ResendDialog
          id={id}
          seqs={sending.seqs}
          first={sending.first}
          isMoved={status?.node !== sending.node}
          contains={contains}
          sinks={status?.sinks.map((sink) => sink.id) ?? []}
          onClose={() => setSending(undefined)}
        />
      )}
    </Stack>
  );
}

function None({ id, isKept }: { id: string; isKept: boolean }) {
  if (isKept) return <Empty title={text.none} />;
  return (
    <Empty
      title={text.noneKept}
      action={
        <LinkAnchor to="/workflows/$id/edit" params={{ id }} search={{ settings: true }}>
          {text.settings}
        </LinkAnchor>
      }
    >
      {text.noneKeptHint}
    </Empty>
  );
}

function Rows({
  id,
  rows,
  status,
  onOpen,
}: {
  id: string;
  rows: readonly RetainedMessage[];
  status: Parameters<typeof waitsFor>[1];
  onOpen: (message: RetainedMessage) => void;
}) {
  const nameOf = useNameOf();
  const now = useNow();
  const where = (row: RetainedMessage) => {
    const waits = waitsFor(row, status);
    if (waits === undefined) return "–";
    return waits.length === 0
      ? text.delivered
      : text.waits(waits.map((sink) => nameOf("sink", sink)).join(", "));
  };
  const columns: Column<RetainedMessage>[] = [
    {
      key: "id",
      label: text.column.id,
      cell: (row) => (
        <UnstyledButton
          fz="sm"
          c="var(--mantine-color-anchor)"
          aria-label={text.open(row.message.id)}
          style={{ overflowWrap: "anywhere" }}
          onClick={() => onOpen(row)}
        >
          {row.message.id}
        </UnstyledButton>
      ),
    },
    {
      key: "at",
      label: text.column.at,
      cell: ({ message }) =>
        message.at_ms != null && now - message.at_ms < 60_000 ? (
          unitText.ago(span(now - message.at_ms))
        ) : (
          <At ms={message.at_ms} />
        ),
    },
    { key: "key", label: text.column.key, cell: (row) => row.message.key ?? "–" },
    {
      key: "payload",
      label: text.column.payload,
      cell: (row) => (
        <Text size="xs" ff="monospace" lineClamp={2} style={{ overflowWrap: "anywhere" }}>
          {row.message.payload}
        </Text>
      ),
    },
    { key: "state", label: text.column.state, cell: where },
  ];
  return (
    <StackTable
      label={`${text.title} ${id}`}
      rows={rows}
      columns={columns}
      rowKey={(row) => `${row.node} ${row.epoch} ${row.seq}`}
    />
  );
}

/** One message's trace and delivery status. */
function Opened({ id, message }: { id: string; message: RetainedMessage }) {
  const query = useQuery(messageQuery(id, message));
  return (
    <Loaded query={query}>
      {(found) => (
        <MessageTrace
          id={id}
          followed={{
            message: found.message,
            entered: found.message,
            place: { seq: found.seq, epoch: found.epoch },
          }}
          onPath={nowhere}
        />
      )}
    </Loaded>
  );
}
