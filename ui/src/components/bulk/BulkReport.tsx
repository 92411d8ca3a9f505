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
  const order = useBulkJobs((orders) => orders[kind]);
  if (!order) return null;
  const { verb, ids, done, left, state, broken } = order;
  const isRunning = state === "running";
  const dealtWith = done + left.length;
  return (
    <Card withBorder p="sm" data-testid="report">
      <Stack gap={6}>
        <Group justify="space-between" gap="xs" wrap="nowrap" align="flex-start">
          <Text size="sm" fw={600} role="status">
            {isRunning ? text.running(verb, dealtWith, ids.length, kind) : summary(order)}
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
        {isRunning && <Progress value={(dealtWith / ids.length) * 100} aria-label={text.progress} />}
        {!isRunning && left.length > 0 && (
          <List size="sm">
            {byReason(left).map((group) => (
              <List.Item key={`${group.came} ${group.why}`} style={{ overflowWrap: "anywhere" }}>
                <ServerMessage>{text.left(group.came, group.ids.length, group.why)}</ServerMessage>{" "}
                {text.names(group.ids)}
              </List.Item>
            ))}
          </List>
        )}
        {broken && <ErrorAlert error={broken} />}
      </Stack>
    </Card>
  );
}

function summary({ verb, ids, done, left }: BulkJob): string {
  const failed = left.filter(({ came }) => came === "failed").length;
  const untouched = ids.length - done - left.length;
  return text.report(verb, done, left.length - failed, failed, untouched);
}
