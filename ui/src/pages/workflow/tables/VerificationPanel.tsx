import { Group, Paper, Progress, Stack, Text, Title } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { cancelVerification, verificationQuery, type Verification } from "../../../api/tables";
import type { LoadedWorkflow } from "../../../api/workflows";
import { ActionButton } from "../../../components/Action";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { Loaded } from "../../../components/Loaded";
import { ServerMessage } from "../../../components/ServerMessage";
import { Ago } from "../../../components/Time";
import { tablesText } from "../../../text/tables";
import { Comparisons } from "./Comparisons";
import { ScheduleDialog } from "./ScheduleDialog";
import type { TableAction } from "./TableActionDialog";
import { isFinished, percentDone, scheduleOf } from "./state";

const text = tablesText.verification;

/** The latest verification with its progress and results, and the schedule for further ones. */
export function VerificationPanel({
  loaded,
  onAction,
}: {
  loaded: LoadedWorkflow;
  onAction: (action: TableAction) => void;
}) {
  const { id } = loaded.view;
  const query = useQuery(verificationQuery(id));
  const cancel = useMutation({ mutationFn: () => cancelVerification(id), onSettled: () => query.refetch() });
  const [isScheduling, setScheduling] = useState(false);
  const { cron, zone, repair } = scheduleOf(loaded.document);
  const button = { variant: "default", size: "xs" } as const;
  return (
    <Paper withBorder p="sm" component="section" aria-label={text.title}>
      <Stack gap="sm">
        <Group justify="space-between" gap="xs">
          <Title order={2}>{text.title}</Title>
          <Group gap="xs">
            {query.data?.state === "running" ? (
              <ActionButton
                {...button}
                operation="cancelVerification"
                loading={cancel.isPending}
                onClick={() => cancel.mutate()}
              >
                {text.cancel}
              </ActionButton>
            ) : (
              (["verify", "repair"] as const).map((kind) => (
                <ActionButton
                  key={kind}
                  {...button}
                  operation="startVerification"
                  onClick={() => onAction({ kind })}
                >
                  {kind === "verify" ? tablesText.verifyAll : tablesText.repairAll}
                </ActionButton>
              ))
            )}
            <ActionButton {...button} operation="updateWorkflow" onClick={() => setScheduling(true)}>
              {tablesText.schedule.edit}
            </ActionButton>
          </Group>
        </Group>
        <Text size="sm" c="dimmed">
          <ServerMessage>
            {cron === "" ? tablesText.schedule.none : tablesText.schedule.summary(cron, zone, repair)}
          </ServerMessage>
        </Text>
        {cancel.error && <ErrorAlert error={cancel.error} />}
        <Loaded query={query}>
          {(verification) =>
            verification ? <Latest verification={verification} /> : <Text size="sm">{text.none}</Text>
          }
        </Loaded>
      </Stack>
      {isScheduling && <ScheduleDialog loaded={loaded} onClose={() => setScheduling(false)} />}
    </Paper>
  );
}

function Latest({ verification }: { verification: Verification }) {
  const { id, state, outcome, tables, rows, differences, repaired } = verification;
  const detail = verification.message ?? verification.activity;
  const tablesDone = tables.filter(isFinished).length;
  return (
    <>
      <div>
        {/* Only the headline is announced, because the counts change every second. */}
        <Text fw={600} role="status">
          {text.headlines[state === "done" ? (outcome ?? "inconclusive") : state]}
        </Text>
        {detail != null && (
          <Text size="sm" style={{ overflowWrap: "anywhere" }}>
            <ServerMessage>{detail}</ServerMessage>
          </Text>
        )}
        <Text size="sm" c="dimmed">
          {`${text.started(verification.by)} `}
          <Ago ms={verification.started_ms} />
          {` · ${text.counts(tablesDone, tables.length, rows, differences, repaired)}`}
        </Text>
      </div>
      {state === "running" && <Progress value={percentDone(verification)} aria-label={text.progress} />}
      {tables.length > 0 && <Comparisons key={id} tables={tables} isRunning={state === "running"} />}
    </>
  );
}
