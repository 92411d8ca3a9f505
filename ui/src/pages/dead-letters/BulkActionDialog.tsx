import { Button, Group, NativeSelect, Text } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { startJob, type Action, type LetterFilter } from "../../api/deadLetters";
import { workflowsQuery } from "../../api/queries";
import { useLive } from "../../app/live";
import { omit } from "../../format/omit";
import { Confirm } from "../../components/Confirm";
import { deadLetters as strings } from "../../text/deadLetters";
import { ReplayTransform } from "./ReplayTransform";
import { DryRun } from "./DryRun";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { selections } from "./selection";

interface Props {
  action: Action;
  workflow: string;
  filter: LetterFilter;
  picked: SelectedIds;
  /** The number of affected dead letters, if known. */
  number: number | undefined;
  onClose: () => void;
  onStarted?: () => void;
}

/** The live version, from the stream or else from the list. */
function useRunningVersion(workflow: string): number | null | undefined {
  const metrics = useLive((live) => live.metricsByWorkflow[workflow]);
  const { data } = useQuery(workflowsQuery({ search: workflow, limit: 200 }));
  const status = metrics?.status ?? data?.data.find((each) => each.id === workflow)?.status;
  return status?.version;
}

/** Confirms a bulk replay or discard and starts a server-side job, which continues if the page is closed. */
export function BulkActionDialog(props: Props) {
  const { action, workflow, filter, picked, number, onClose, onStarted } = props;
  const client = useQueryClient();
  const version = useRunningVersion(workflow);
  const [rate, setRate] = useState("");
  const [correct, setCorrect] = useState("");
  // If a later job is rejected, do not restart the ones already started.
  const [left, setLeft] = useState(() => selections(picked, filter));
  const all = picked.size === 0;
  const order = (dry_run: boolean) => ({
    action,
    dry_run,
    ...(rate === "" ? {} : { rate_per_second: Number(rate) }),
    ...(correct === "" ? {} : { correct }),
    ...(all && filter.contains !== undefined ? { contains: filter.contains } : {}),
  });
  const start = useMutation({
    mutationFn: async () => {
      for (const [index, which] of left.entries()) {
        await startJob(workflow, { ...order(false), which });
        setLeft(left.slice(index + 1));
      }
    },
    onSuccess: () => {
      onStarted?.();
      onClose();
    },
    onSettled: () => client.invalidateQueries({ queryKey: ["jobs"] }),
  });
  const dry = useMutation({
    mutationFn: () => Promise.all(left.map((which) => startJob(workflow, { ...order(true), which }))),
  });
  const narrowing = omit(filter, "closed");
  return (
    <Confirm
      title={strings.ask[action](strings.chosen(number), workflow)}
      submit={strings.act[action]}
      danger={action === "discard"}
      typed={action === "discard" && all ? workflow : undefined}
      pending={start.isPending}
      error={start.error ?? dry.error}
      size="lg"
      onConfirm={() => start.mutate()}
      onClose={onClose}
    >
      {all && Object.keys(narrowing).length > 0 && (
        <Text size="sm" style={{ overflowWrap: "anywhere" }}>
          {strings.ofFilter(narrowing)}
        </Text>
      )}
      <Text size="sm">
        {action === "replay"
          ? strings.replayEffect(version == null ? "–" : String(version))
          : strings.discardEffect}
      </Text>
      {action === "replay" && (
        <ReplayTransform
          workflow={workflow}
          filter={filter}
          picked={picked}
          program={correct}
          onChange={setCorrect}
        />
      )}
      {action === "replay" && (
        <Group gap="sm" align="end">
          <NativeSelect
            label={strings.rate}
            data={strings.rates}
            value={rate}
            onChange={(event) => setRate(event.currentTarget.value)}
          />
          <Button variant="default" loading={dry.isPending} onClick={() => dry.mutate()}>
            {strings.dryRun}
          </Button>
        </Group>
      )}
      {dry.data && <DryRun action={action} jobs={dry.data} />}
    </Confirm>
  );
}
