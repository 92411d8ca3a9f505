import { CloseButton, Group, Paper, Stack, Text } from "@mantine/core";
import { useEffect, useRef } from "react";
import type { HistoryEvent } from "../api/history";
import { useNameOf } from "../app/names";
import { LinkAnchor } from "../components/LinkAnchor";
import { ServerMessage } from "../components/ServerMessage";
import { Timestamp } from "../components/Time";
import { describeEvent, historyText } from "../text/history";

const text = historyText.details;

/** The last changes before a point in time, and the events in progress at it. */
export function contextAt(events: readonly HistoryEvent[], atMs: number) {
  const activeEvents = events.filter((event) => event.at_ms <= atMs && (event.until_ms ?? Infinity) >= atMs);
  const changed = events.find(
    (event) => event.at_ms <= atMs && event.kind === "workflow_published" && (event.version ?? 0) > 1,
  );
  return { ongoing: activeEvents.filter((event) => event.until_ms !== event.at_ms), changed };
}

/** Links from a point in time to the preceding change, logs and messages. */
export function EventDetails({
  atMs,
  workflow,
  events,
  onClose,
}: {
  atMs: number;
  workflow: string | undefined;
  events: readonly HistoryEvent[];
  onClose: () => void;
}) {
  const nameOf = useNameOf();
  const { ongoing, changed } = contextAt(events, atMs);
  const version = changed?.version ?? 0;
  // On pages that cover all workflows, link to the messages of the event's workflow.
  const workflowId = workflow ?? events.find((event) => event.at_ms === atMs && event.workflow)?.workflow;
  const containerRef = useRef<HTMLDivElement>(null);
  // Reveal the panel even if the user clicked far down the list.
  useEffect(() => {
    containerRef.current?.scrollIntoView({ block: "nearest" });
  }, [atMs]);
  return (
    <Paper
      ref={containerRef}
      withBorder
      p="sm"
      component="section"
      aria-label={text.title}
      data-testid="moment"
    >
      <Group justify="space-between" wrap="nowrap" align="flex-start">
        <Text fw={600} size="sm">
          <Timestamp ms={atMs} />
        </Text>
        <CloseButton onClick={onClose} aria-label={text.close} />
      </Group>
      <Stack gap={4}>
        {ongoing.map((event) => (
          <Text key={`${event.at_ms} ${event.kind} ${event.part ?? ""}`} size="sm">
            <ServerMessage>{describeEvent(event, nameOf)}</ServerMessage>
          </Text>
        ))}
        <Group gap="md">
          <LinkAnchor
            size="sm"
            underline="always"
            to="/logs"
            search={{ at: atMs, ...(workflow === undefined ? {} : { workflow }) }}
          >
            {text.logs}
          </LinkAnchor>
          {workflowId !== undefined && (
            <LinkAnchor
              size="sm"
              underline="always"
              to="/workflows/$id"
              params={{ id: workflowId }}
              search={{ tab: "messages", at: atMs }}
            >
              {text.messages(workflowId)}
            </LinkAnchor>
          )}
          {changed?.workflow && (
            <LinkAnchor
              size="sm"
              underline="always"
              to="/workflows/$id"
              params={{ id: changed.workflow }}
              search={{ tab: "versions", from: version - 1, to: version }}
            >
              {text.changed(changed.workflow, version)}
            </LinkAnchor>
          )}
        </Group>
      </Stack>
    </Paper>
  );
}
