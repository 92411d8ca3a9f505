import {
  ActionIcon,
  Button,
  Code,
  CopyButton,
  Group,
  PasswordInput,
  Stack,
  Text,
  Textarea,
  Title,
  Tooltip,
} from "@mantine/core";
import { IconCheck, IconCopy } from "@tabler/icons-react";
import { useMutation, useQueries, useQuery, useQueryClient } from "@tanstack/react-query";
import { lazy, Suspense, useState } from "react";
import { addressQuery, connectionQuery } from "../../api/connections";
import { readStatus, type Workflow } from "../../api/workflows";
import { useCan } from "../../app/session";
import { graphOf } from "../../editor/graph";
import type { JsonObject } from "../../format/exact";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loading } from "../../components/Loaded";
import type { Status } from "../../status/states";
import { text as base } from "../../text/en";
import { endpointText as text } from "../../text/endpoint";
import { entryPoint, type EntryPoint } from "./entry-point";
import {
  listenerAddress,
  curlLine,
  grpcurlLine,
  keyFieldsOf,
  messageOf,
  originOf,
  sampleBody,
  sendTest,
} from "./requests";
import type { TracedMessage } from "./trace/useMessageTrace";

const AcceptedMessage = lazy(async () => ({
  default: (await import("./trace/AcceptedMessage")).AcceptedMessage,
}));

/** The endpoints of a workflow's push sources. */
export function SourceEndpoints({ workflow, document }: { workflow: Workflow; document: JsonObject }) {
  const sourceIds = graphOf(document).nodes.flatMap((node) => (node.type === "source" && node.ref_id) || []);
  const sources = useQueries({
    queries: [...new Set(sourceIds)].map((id) => connectionQuery("sources", id)),
  });
  const entries = sources.flatMap(({ data }) => (data && entryPoint(data.document)) ?? []);
  const sinkIds = graphOf(document).nodes.flatMap((node) => (node.type === "sink" && node.ref_id) || []);
  const sinks = useQueries({ queries: [...new Set(sinkIds)].map((id) => connectionQuery("sinks", id)) });
  if (sinks.some(({ isPending }) => isPending)) return null;

  const keyFields = [...new Set(sinks.flatMap(({ data }) => (data ? keyFieldsOf(data.document) : [])))];
  return entries.map((entry) => (
    <SendTestMessage
      key={entry.type + entry.path}
      workflow={workflow}
      entry={entry}
      initialBody={sampleBody(entry, keyFields)}
      title={sourceIds.length > 1 ? text.titleFor(entry.source) : text.title}
    />
  ));
}

/** The most messages whose outcomes one request returns. */
const CANDIDATES_MAX = 500;

/** The messages that were accepted between two statuses. */
function acceptedBetween(before: Status | undefined, after: Status | undefined): TracedMessage["position"] {
  if (after?.epoch == null || after.next == null) return undefined;
  const from = before?.epoch === after.epoch ? (before.next ?? 0) : 0;
  const length = after.next - from;
  if (length < 1 || length > CANDIDATES_MAX) return undefined;
  return { epoch: after.epoch, seqs: Array.from({ length }, (_, index) => from + index) };
}

/** Sends a test message like a real client, and shows its outcome. */
export function SendTestMessage({
  workflow,
  entry,
  title = text.title,
  autoFocus = false,
  initialBody,
  onSent,
}: {
  workflow: Workflow;
  entry: EntryPoint;
  title?: string;
  /** Whether this is the user's next action and should receive focus. */
  autoFocus?: boolean;
  /** The initial message body. */
  initialBody?: string;
  /** Called for each accepted message. */
  onSent?: (body: string) => void;
}) {
  const { id } = workflow;
  const [body, setBody] = useState(initialBody ?? (() => sampleBody(entry)));
  const [secret, setSecret] = useState("");
  const [hasTried, setTried] = useState(false);
  const client = useQueryClient();
  const { data: address, error } = useQuery(addressQuery(entry.source));
  const send = useMutation({
    mutationFn: async (): Promise<{ accepted: TracedMessage } | { rejected: unknown }> => {
      // A source also returns 401 for a wrong secret, which does not mean that the session expired.
      try {
        const sourceAddress = await client.query(addressQuery(entry.source));
        const before = await readStatus(id).catch(() => undefined);
        const message = messageOf(entry, await sendTest(entry, sourceAddress, body, secret), body);
        onSent?.(body);
        const after = await readStatus(id).catch(() => undefined);
        return { accepted: { message, original: message, position: acceptedBetween(before, after) } };
      } catch (rejected) {
        return { rejected };
      }
    },
  });
  const origin = address && originOf(address, window.location);
  const listener = address && listenerAddress(address, window.location);
  const isGrpc = entry.type === "grpc";
  const canSend = useCan()("publishToSource");
  const isSecretMissing = entry.requiresSecret && secret === "";
  const command = isGrpc
    ? listener && { label: text.grpcurl, value: grpcurlLine(entry, listener, body) }
    : origin && { label: text.curl, value: curlLine(entry, origin, body) };
  return (
    <Stack component="section" gap="xs" aria-label={title} maw={900}>
      <Title order={2}>{title}</Title>
      <CopyableCode
        label={isGrpc ? text.path : text.url}
        value={isGrpc ? entry.path : (origin ?? "") + entry.path}
      />
      {error && !send.data && <ErrorAlert error={error} />}
      {canSend && (
        <Textarea
          label={text.body}
          autosize
          minRows={1}
          maxRows={12}
          spellCheck={false}
          value={body}
          onChange={(event) => setBody(event.currentTarget.value)}
          styles={{ input: { fontFamily: "var(--mantine-font-family-monospace)", fontSize: 13 } }}
        />
      )}
      {canSend && entry.requiresSecret && (
        <PasswordInput
          label={text.secret}
          description={text.secretHint}
          autoComplete="off"
          error={isSecretMissing && hasTried && text.secretMissing}
          value={secret}
          onChange={(event) => setSecret(event.currentTarget.value)}
        />
      )}
      {!workflow.active && <Text size="sm">{text.stopped}</Text>}
      {address && !command && <Text size="sm">{text.noPort}</Text>}
      <Group align="flex-start">
        {canSend && (
          <Button
            autoFocus={autoFocus}
            loading={send.isPending}
            onClick={() => {
              setTried(true);
              if (!isSecretMissing) send.mutate();
            }}
          >
            {text.send}
          </Button>
        )}
        {command && (
          <details style={{ flex: 1, minWidth: 0 }}>
            <summary>{command.label}</summary>
            <CopyableCode {...command} />
          </details>
        )}
      </Group>
      {send.data && "rejected" in send.data && <ErrorAlert error={send.data.rejected} />}
      {send.data && "accepted" in send.data && (
        <Suspense fallback={<Loading />}>
          <AcceptedMessage id={id} sent={send.data.accepted} />
        </Suspense>
      )}
    </Stack>
  );
}

function CopyableCode({ label, value }: { label: string; value: string }) {
  return (
    <div>
      <Text size="sm" fw={500}>
        {label}
      </Text>
      <Group gap="xs" wrap="nowrap" align="flex-start">
        <Code block style={{ flex: 1, minWidth: 0, whiteSpace: "pre-wrap", overflowWrap: "anywhere" }}>
          {value}
        </Code>
        <CopyButton value={value}>
          {({ copied, copy }) => (
            <Tooltip label={copied ? base.state.copied : base.state.copy}>
              <ActionIcon
                variant="default"
                size="lg"
                onClick={copy}
                aria-label={`${copied ? base.state.copied : base.state.copy}: ${label}`}
              >
                {copied ? <IconCheck size={16} /> : <IconCopy size={16} />}
              </ActionIcon>
            </Tooltip>
          )}
        </CopyButton>
      </Group>
    </div>
  );
}
