import { ActionIcon, Button, Card, Group, List, Progress, Stack, Text } from "@mantine/core";
import { IconX } from "@tabler/icons-react";
import type { ResourceKind } from "../../api/lists";
import { bulkText as text } from "../../text/bulk";
import { text as base } from "../../text/en";
import { ErrorAlert } from "../ErrorAlert";
import { ServerMessage } from "../ServerMessage";
import { byReason, cancelBulkJob, dismissBulkJob, useBulkJobs, type BulkJob } from "./job";

/** A bulk job's progress and results. */
export function BulkReport({ kind }: { kind: ResourceKind }) {
  const job = useBulkJobs((jobs) => jobs[kind]);
  if (!job) return null;
  const { verb, ids, done, unprocessed, state, error } = job;
  const isRunning = state === "running";
  const processed = done + unprocessed.length;
  return (
    <Card withBorder p="sm" data-testid="report">
      <Stack gap={6}>
        <Group justify="space-between" gap="xs" wrap="nowrap" align="flex-start">
          <Text size="sm" fw={600} role="status">
            {isRunning ? text.running(verb, processed, ids.length, kind) : summary(job)}
          </Text>
          {isRunning ? (
            <Button size="xs" variant="default" onClick={() => cancelBulkJob(kind)}>
              {base.action.cancel}
            </Button>
          ) : (
            <ActionIcon
              variant="subtle"
              color="gray"
              aria-label={base.action.close}
              onClick={() => dismissBulkJob(kind)}
            >
              <IconX size={16} aria-hidden />
            </ActionIcon>
          )}
        </Group>
        {isRunning && <Progress value={(processed / ids.length) * 100} aria-label={text.progress} />}
        {!isRunning && unprocessed.length > 0 && (
          <List size="sm">
            {byReason(unprocessed).map((group) => (
              <List.Item key={`${group.status} ${group.reason}`} style={{ overflowWrap: "anywhere" }}>
                <ServerMessage>
                  {text.reasonGroup(group.status, group.ids.length, group.reason)}
                </ServerMessage>{" "}
                {text.names(group.ids)}
              </List.Item>
            ))}
          </List>
        )}
        {error && <ErrorAlert error={error} />}
      </Stack>
    </Card>
  );
}

function summary({ verb, ids, done, unprocessed }: BulkJob): string {
  const failed = unprocessed.filter(({ status }) => status === "failed").length;
  const untouched = ids.length - done - unprocessed.length;
  return text.report(verb, done, unprocessed.length - failed, failed, untouched);
}
