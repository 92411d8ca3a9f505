import { Button, Checkbox, Group, NativeSelect, Text } from "@mantine/core";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { startJob, type Action, type DeadLetterFilter } from "../../api/deadLetters";
import { workflowsQuery } from "../../api/queries";
import { useLive } from "../../app/live";
import { omit } from "../../format/omit";
import { Confirm } from "../../components/Confirm";
import { deadLetterText as strings } from "../../text/deadLetters";
import { ReplayTransform } from "./ReplayTransform";
import { DryRun } from "./DryRun";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { selections } from "./selection";

interface Props {
  action: Action;
  workflow: string;
  filter: DeadLetterFilter;
  selected: SelectedIds;
  /** The number of affected dead letters, if known. */
  count: number | undefined;
  onClose: () => void;
  onStarted?: () => void;
}

/** The live version, from the stream or else from the list. */
function useRunningVersion(workflow: string): number | null | undefined {
  const metrics = useLive((live) => live.metricsByWorkflow[workflow]);
  const { data } = useQuery(workflowsQuery({ search: workflow, limit: 200 }));
  const status = metrics?.status ?? data?.data.find((item) => item.id === workflow)?.status;
  return status?.version;
}

/** Confirms a bulk replay or discard and starts a server-side job, which continues if the page is closed. */
export function BulkActionDialog(props: Props) {
  const { action, workflow, filter, selected, count, onClose, onStarted } = props;
  const client = useQueryClient();
  const version = useRunningVersion(workflow);
  const [rate, setRate] = useState("");
  const [correct, setCorrect] = useState("");
  const [overwrite, setOverwrite] = useState(false);
  // If a later job is rejected, do not restart the ones already started.
  const [remaining, setRemaining] = useState(() => selections(selected, filter));
  const isAllMatching = selected.size === 0;
  const jobOptions = (dry_run: boolean) => ({
    action,
    dry_run,
    ...(rate === "" ? {} : { rate_per_second: Number(rate) }),
    ...(correct === "" ? {} : { correct }),
    ...(overwrite ? { overwrite } : {}),
    ...(isAllMatching && filter.contains !== undefined ? { contains: filter.contains } : {}),
  });
  const start = useMutation({
    mutationFn: async () => {
      for (const [index, selection] of remaining.entries()) {
        await startJob(workflow, { ...jobOptions(false), which: selection });
        setRemaining(remaining.slice(index + 1));
      }
    },
    onSuccess: () => {
      onStarted?.();
      onClose();
    },
    onSettled: () => client.invalidateQueries({ queryKey: ["jobs"] }),
  });
  const dryRun = useMutation({
    mutationFn: () =>
      Promise.all(
        remaining.map((selection) => startJob(workflow, { ...jobOptions(true), which: selection })),
      ),
  });
  const activeFilters = omit(filter, "closed");
  return (
    <Confirm
      title={strings.confirmTitle[action](strings.subject(count), workflow)}
      submit={strings.actions[action]}
      danger={action === "discard" || overwrite}
      requiredText={action === "discard" && isAllMatching ? workflow : undefined}
      pending={start.isPending}
      error={start.error ?? dryRun.error}
      size="lg"
      onConfirm={() => start.mutate()}
      onClose={onClose}
    >
      {isAllMatching && Object.keys(activeFilters).length > 0 && (
        <Text size="sm" style={{ overflowWrap: "anywhere" }}>
          {strings.filterScope(activeFilters)}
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
          selected={selected}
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
          <Button variant="default" loading={dryRun.isPending} onClick={() => dryRun.mutate()}>
            {strings.dryRun}
          </Button>
        </Group>
      )}
      {action === "replay" && (
        <Checkbox
          label={strings.overwrite}
          description={strings.overwriteHint}
          checked={overwrite}
          onChange={(event) => setOverwrite(event.currentTarget.checked)}
        />
      )}
      {dryRun.data && <DryRun action={action} jobs={dryRun.data} />}
    </Confirm>
  );
}
