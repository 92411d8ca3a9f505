import { Button, Group, Stack, Text, TextInput, UnstyledButton } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import { useInfiniteQuery, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import {
  messageQuery,
  messagesQuery,
  resendQuery,
  type RetainedMessage,
  type RetainedPage,
  type MessageFilter,
} from "../../../api/messages";
import type { LoadedWorkflow } from "../../../api/workflows";
import { without } from "../../../app/searchParams";
import { useNow } from "../../../app/clock";
import { useLive } from "../../../app/live";
import { isStateful } from "../../../editor/graph";
import { formatDuration } from "../../../format/time";
import { Empty } from "../../../components/Empty";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { LinkAnchor } from "../../../components/LinkAnchor";
import { Loaded, Loading } from "../../../components/Loaded";
import { RequirePermission } from "../../../components/RequirePermission";
import { StackTable, type Column } from "../../../components/StackTable";
import { Timestamp } from "../../../components/Time";
import { traceText } from "../../../text/trace";
import { messagesText as text } from "../../../text/messages";
import { unitText } from "../../../text/units";
import { MessageTrace } from "../trace/MessageTrace";
import { Panel } from "../Panel";
import type { WorkflowSearch } from "../search";
import { useWorkflowNavigation } from "../useWorkflowNavigation";
import { batchOf, listedRange, oldestSequence, type SequenceRange } from "./sequences";
import { OutcomeCell } from "./OutcomeCell";
import { ResendProgress } from "./ResendProgress";
import { ResendDialog } from "./ResendDialog";
import { timeRangeOf, TimeRangeFields, type TimeRange } from "./TimeRangeFields";

const noop = () => undefined;

/** Retained messages, searchable by time and text, with their delivery status. */
export function Messages({ loaded, search }: { loaded: LoadedWorkflow; search: WorkflowSearch }) {
  return (
    <RequirePermission operation="listMessages" role="Editor">
      <MessageBrowser loaded={loaded} search={search} />
    </RequirePermission>
  );
}

function MessageBrowser({ loaded, search }: { loaded: LoadedWorkflow; search: WorkflowSearch }) {
  const { id } = loaded.view;
  const { contains } = search;
  const times = timeRangeOf(search);
  const { change } = useWorkflowNavigation(id);
  const [inputText, setInputText] = useState(contains ?? "");
  const find = useDebouncedCallback((value: string) => {
    change((before) => ({ ...without(before, "contains"), ...(value === "" ? {} : { contains: value }) }));
  }, 300);
  const setTimeRange = ({ since, until }: TimeRange) =>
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
  const job = useQuery(resendQuery(id)).data?.job;
  // The list may change while the dialog is open.
  const [sending, setSending] = useState<{
    seqs: SequenceRange;
    first: number | undefined;
  }>();
  const messages = query.data?.pages.flatMap((page) => page.data) ?? [];
  const seqs = listedRange(messages, status?.node);
  const hasTimes = (times.since ?? times.until) !== undefined;
  const isFiltered = contains !== undefined || hasTimes;
  return (
    <Stack gap="sm" component="section" aria-label={text.title}>
      <Group align="flex-end">
        <TextInput
          label={text.contains}
          w={{ base: "100%", xs: 320 }}
          value={inputText}
          onChange={(event) => {
            setInputText(event.currentTarget.value);
            find(event.currentTarget.value);
          }}
        />
        <TimeRangeFields times={times} onChange={setTimeRange} />
        {hasTimes && (
          <Button variant="default" onClick={() => setTimeRange({ since: undefined, until: undefined })}>
            {text.anyTime}
          </Button>
        )}
        {seqs && status?.state === "running" && job?.state !== "running" && (
          <Button
            variant="default"
            onClick={() =>
              setSending({
                seqs,
                first: oldestSequence(query.data?.pages ?? [], status.node),
              })
            }
          >
            {text.resend.open}
          </Button>
        )}
      </Group>
      {job && <ResendProgress id={id} job={job} />}
      {query.error && <ErrorAlert error={query.error} retry={() => void query.refetch()} />}
      {query.isPending && <Loading />}
      {query.data && messages.length === 0 && !query.hasNextPage && (
        <EmptyState id={id} isRetained={isFiltered && loaded.document["keep"] != null} />
      )}
      {messages.length > 0 && <Rows id={id} pages={query.data?.pages ?? []} onOpen={setOpened} />}
      {query.hasNextPage && (
        <Button
          variant="subtle"
          style={{ alignSelf: "start" }}
          loading={query.isFetchingNextPage}
          onClick={() => void query.fetchNextPage()}
        >
          {text.loadOlder}
        </Button>
      )}
      {opened && (
        <Panel title={traceText.title(opened.message.id)} onClose={() => setOpened(undefined)}>
          <MessageDetails id={id} message={opened} />
        </Panel>
      )}
      {sending && (
        <ResendDialog
          id={id}
          seqs={sending.seqs}
          first={sending.first}
          contains={contains}
          sinks={status?.sinks.filter((sink) => !isStateful(sink.type)).map((sink) => sink.id) ?? []}
          onClose={() => setSending(undefined)}
        />
      )}
    </Stack>
  );
}

function EmptyState({ id, isRetained }: { id: string; isRetained: boolean }) {
  if (isRetained) return <Empty title={text.none} />;
  return (
    <Empty
      title={text.notRetained}
      action={
        <LinkAnchor to="/workflows/$id/edit" params={{ id }} search={{ settings: true }}>
          {text.settings}
        </LinkAnchor>
      }
    >
      {text.notRetainedHint}
    </Empty>
  );
}

function Rows({
  id,
  pages,
  onOpen,
}: {
  id: string;
  pages: readonly RetainedPage[];
  onOpen: (message: RetainedMessage) => void;
}) {
  const now = useNow();
  const columns: Column<RetainedMessage>[] = [
    {
      key: "id",
      label: text.column.id,
      cell: (row) => (
        <UnstyledButton
          fz="sm"
          miw={170}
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
      label: text.column.received,
      cell: ({ message }) =>
        message.at_ms != null && now - message.at_ms < 60_000 ? (
          unitText.ago(formatDuration(now - message.at_ms))
        ) : (
          <Timestamp ms={message.at_ms} />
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
    {
      key: "state",
      label: text.column.state,
      width: 260,
      cell: (row) => <OutcomeCell id={id} seq={row.seq} batch={batchOf(row, pages)} />,
    },
  ];
  return (
    <StackTable
      label={`${text.title} ${id}`}
      rows={pages.flatMap((page) => page.data)}
      columns={columns}
      rowKey={(row) => `${row.node} ${row.epoch} ${row.seq}`}
    />
  );
}

/** One message's trace and delivery status. */
function MessageDetails({ id, message }: { id: string; message: RetainedMessage }) {
  const query = useQuery(messageQuery(id, message));
  return (
    <Loaded query={query}>
      {(stored) => (
        <MessageTrace
          id={id}
          traced={{
            message: stored.message,
            original: stored.message,
            position: { node: stored.node, epoch: stored.epoch, seqs: [stored.seq] },
          }}
          onPath={noop}
        />
      )}
    </Loaded>
  );
}
