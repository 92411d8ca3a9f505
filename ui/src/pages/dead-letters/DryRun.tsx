import { Alert } from "@mantine/core";
import { useQueries } from "@tanstack/react-query";
import { jobQuery, type Action, type Job } from "../../api/deadLetters";
import { useNameOf } from "../../app/names";
import { deadLetters as strings } from "../../text/deadLetters";

/** The result of a dry run. */
export function DryRun({ action, jobs }: { action: Action; jobs: readonly Job[] }) {
  const nameOf = useNameOf();
  const asked = useQueries({ queries: jobs.map((job) => jobQuery(job.id)) });
  const said = jobs.map((job, at) => asked[at]?.data ?? job);
  const sum = (of: "matched" | "skipped") => said.reduce((all, job) => all + job[of], 0);
  const sinks = new Map<string, number>();
  for (const { sink, count } of said.flatMap((job) => job.sinks))
    sinks.set(sink, (sinks.get(sink) ?? 0) + count);
  const bad = said.find((job) => job.state === "failed" || job.state === "interrupted");
  const runs = said.some((job) => job.state === "running");
  return (
    <Alert color={bad ? "red" : "blue"} role="status" p="xs" data-testid="dry-run">
      {bad
        ? strings.dryFailed(bad.message ?? "")
        : runs
          ? strings.dryRuns
          : strings.dryDone(
              action,
              sum("matched"),
              sum("skipped"),
              action === "replay" ? [...sinks].map(([sink, n]) => [nameOf("sink", sink), n]) : [],
            )}
    </Alert>
  );
}
