import { Alert } from "@mantine/core";
import { IconAlertTriangle } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { api, data } from "../api/client";
import { noWorkerText as text } from "../text/workers";
import { ServerMessage } from "./ServerMessage";

const POLL_INTERVAL_MS = 5_000;

/** What would run a workflow, by the rule that the server applies when one is started. */
async function findRunner(): Promise<"node" | "worker" | "none"> {
  if ((await data(api.GET("/api/version"))).runs_workflows) return "node";
  const workers = await data(api.GET("/api/workers"));
  return workers.data.some(({ alive, draining }) => alive && !draining) ? "worker" : "none";
}

/** Warns that no workflow can be started, before the user builds one. */
export function NoWorkerNotice() {
  const { data: runner } = useQuery({
    queryKey: ["runner"],
    queryFn: findRunner,
    refetchInterval: ({ state }) => state.data !== "node" && POLL_INTERVAL_MS,
  });
  if (runner !== "none") return null;

  return (
    <Alert color="yellow" role="status" flex="none" icon={<IconAlertTriangle />} title={text.title}>
      <ServerMessage>{text.remedy}</ServerMessage>
    </Alert>
  );
}
