import { Button, Group, Paper, Progress, Stack, Text } from "@mantine/core";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { cancelResend, resendQuery, type ResendJob } from "../../../api/messages";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { Ago } from "../../../components/Time";
import { messagesText } from "../../../text/messages";

const text = messagesText.resend;

/** The workflow's latest resend job. */
export function ResendProgress({ id, job }: { id: string; job: ResendJob }) {
  const client = useQueryClient();
  const cancel = useMutation({
    mutationFn: () => cancelResend(id),
    onSuccess: (status) => client.setQueryData(resendQuery(id).queryKey, status),
  });
  const { from } = job.request;
  const isRunning = job.state === "running";
  return (
    <Paper withBorder p="sm" data-testid="sent" data-state={job.state}>
      <Stack gap="xs">
        <Group justify="space-between" gap="xs">
          <Text size="sm" role="status">
            <b>{text.states[job.state]}</b> {text.sent(job.sent)}{" "}
            {job.expired > 0 && text.expired(job.expired)}
          </Text>
          <Group gap="sm">
            <Text size="sm" c="dimmed">
              {text.started} <Ago ms={job.started_ms} />
            </Text>
            {isRunning && (
              <Button size="xs" variant="default" loading={cancel.isPending} onClick={() => cancel.mutate()}>
                {text.cancel}
              </Button>
            )}
          </Group>
        </Group>
        {isRunning && (
          <>
            <Progress
              color="blue"
              value={(100 * (job.next - from)) / Math.max(1, job.end - from)}
              aria-label={text.title}
            />
            <Text size="xs" c="dimmed">
              {text.backgroundHint}
            </Text>
          </>
        )}
        {job.state === "interrupted" && <Text size="sm">{text.interruptedHint}</Text>}
        {cancel.error && <ErrorAlert error={cancel.error} />}
      </Stack>
    </Paper>
  );
}
