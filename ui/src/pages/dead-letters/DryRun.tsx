import { Alert } from "@mantine/core";
import { useQueries } from "@tanstack/react-query";
import { jobQuery, type Action, type Job } from "../../api/deadLetters";
import { useNameOf } from "../../app/names";
import { deadLetterText as strings } from "../../text/deadLetters";

/** The result of a dry run. */
export function DryRun({ action, jobs }: { action: Action; jobs: readonly Job[] }) {
  const nameOf = useNameOf();
  const queries = useQueries({ queries: jobs.map((job) => jobQuery(job.id)) });
  const latestJobs = jobs.map((job, index) => queries[index]?.data ?? job);
  const sum = (field: "matched" | "skipped") => latestJobs.reduce((all, job) => all + job[field], 0);
  const sinks = new Map<string, number>();
  for (const { sink, count } of latestJobs.flatMap((job) => job.sinks))
    sinks.set(sink, (sinks.get(sink) ?? 0) + count);
  const failedJob = latestJobs.find((job) => job.state === "failed" || job.state === "interrupted");
  const isRunning = latestJobs.some((job) => job.state === "running");
  return (
    <Alert color={failedJob ? "red" : "blue"} role="status" p="xs" data-testid="dry-run">
      {failedJob
        ? strings.dryRunFailed(failedJob.message ?? "")
        : isRunning
          ? strings.dryRunPending
          : strings.dryRunResult(
              action,
              sum("matched"),
              sum("skipped"),
              action === "replay" ? [...sinks].map(([sink, n]) => [nameOf("sink", sink), n]) : [],
            )}
    </Alert>
  );
}
