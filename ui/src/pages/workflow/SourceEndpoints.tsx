import {
  ActionIcon,
  Alert,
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
import { useState } from "react";
import { addressQuery, connectionQuery } from "../../api/connections";
import { readStatus, type Workflow } from "../../api/workflows";
import { useCan } from "../../app/session";
import { graphOf } from "../../editor/graph";
import type { JsonObject } from "../../format/exact";
import { ErrorAlert } from "../../components/ErrorAlert";
import { text as base } from "../../text/en";
import { workflowText } from "../../text/workflows";
import {
  listenerAddress,
  curlLine,
  entryPoint,
  grpcurlLine,
  messageOf,
  needsNode,
  originOf,
  sampleBody,
  sendTest,
  type EntryPoint,
} from "./entry-point";
import { Deliveries } from "./trace/Deliveries";
import { useMessageTrace, type TracedMessage } from "./trace/useMessageTrace";

const text = workflowText.entry;

/** The endpoints of a workflow's push sources. */
export function SourceEndpoints({ workflow, document }: { workflow: Workflow; document: JsonObject }) {
  const named = graphOf(document).nodes.flatMap((node) => (node.type === "source" && node.ref_id) || []);
  const sources = useQueries({ queries: [...new Set(named)].map((id) => connectionQuery("sources", id)) });
  const entries = sources.flatMap(({ data }) => (data && entryPoint(data.document)) ?? []);
  return entries.map((entry) => (
    <SendTestMessage
      key={entry.type + entry.path}
      workflow={workflow}
      entry={entry}
      title={named.length > 1 ? text.titleOf(entry.source) : text.title}
    />
  ));
}

/** The log position after everything accepted so far. */
async function logEndPosition(id: string): Promise<NonNullable<TracedMessage["place"]>> {
  const status = await readStatus(id).catch(() => undefined);
  const seq = status?.next == null ? undefined : status.next - 1;
  return { seq, epoch: status?.epoch ?? undefined };
}

/** Sends a test message like a real client, and shows its outcome. */
export function SendTestMessage({
  workflow,
  entry,
  title = text.title,
  isNext = false,
  first,
  onSent,
}: {
  workflow: Workflow;
  entry: EntryPoint;
  title?: string;
  /** Whether this is the user's next action and should receive focus. */
  isNext?: boolean;
  /** The initial message body. */
  first?: string;
  /** Called for each accepted message. */
  onSent?: (body: string) => void;
}) {
  const { id } = workflow;
  const [body, setBody] = useState(first ?? (() => sampleBody(entry)));
  const [secret, setSecret] = useState("");
  const client = useQueryClient();
  const { data: address, error } = useQuery(addressQuery(entry.source));
  const send = useMutation({
    mutationFn: async (): Promise<{ accepted: TracedMessage } | { refused: unknown }> => {
      // A source also returns 401 for a wrong secret, which does not mean that the session expired.
      try {
        const sourceAddress = await client.query(addressQuery(entry.source));
        const message = messageOf(entry, await sendTest(entry, sourceAddress, body, secret), body);
        onSent?.(body);
        return { accepted: { message, entered: message, place: await logEndPosition(id) } };
      } catch (refused) {
        return { refused };
      }
    },
  });
  const origin = address && originOf(address, window.location);
  const apart = address && listenerAddress(address, window.location);
  const isGrpc = entry.type === "grpc";
  const can = useCan();
  const isDenied = address !== undefined && needsNode(entry, address) && !can("publishToSource");
  const shell = isGrpc
    ? apart && { label: text.grpcurl, value: grpcurlLine(entry, apart, body) }
    : origin && { label: text.curl, value: curlLine(entry, origin, body) };
  return (
    <Stack component="section" gap="xs" aria-label={title} maw={900}>
      <Title order={2}>{title}</Title>
      <Copied
        label={isGrpc ? text.path : text.url}
        value={isGrpc ? entry.path : (origin ?? "") + entry.path}
      />
      {error && !send.data && <ErrorAlert error={error} />}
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
      {entry.guarded && (
        <PasswordInput
          label={text.secret}
          description={text.secretHint}
          autoComplete="off"
          value={secret}
          onChange={(event) => setSecret(event.currentTarget.value)}
        />
      )}
      {!workflow.active && <Text size="sm">{text.stopped}</Text>}
      {address && !shell && <Text size="sm">{text.noPort}</Text>}
      {isDenied && <Text size="sm">{text.denied}</Text>}
      <Group align="flex-start">
        <Button autoFocus={isNext} loading={send.isPending} disabled={isDenied} onClick={() => send.mutate()}>
          {text.send}
        </Button>
        {shell && (
          <details style={{ flex: 1, minWidth: 0 }}>
            <summary>{shell.label}</summary>
            <Copied {...shell} />
          </details>
        )}
      </Group>
      {send.data && "refused" in send.data && <ErrorAlert error={send.data.refused} />}
      {send.data && "accepted" in send.data && <Accepted id={id} sent={send.data.accepted} />}
    </Stack>
  );
}

function Copied({ label, value }: { label: string; value: string }) {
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

/** Shows that a message was accepted and, separately, its delivery status at each sink. */
function Accepted({ id, sent }: { id: string; sent: TracedMessage }) {
  const { known } = useMessageTrace(id, sent);
  return (
    <Alert
      color="teal"
      role="status"
      icon={<IconCheck />}
      title={text.accepted(sent.message.id)}
      data-testid="accepted"
    >
      <Deliveries id={id} known={known} />
    </Alert>
  );
}
