import { Box } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { usedByQuery } from "../../api/connections";
import { workflowQuery } from "../../api/workflows";
import type { JsonObject } from "../../format/exact";
import { SendTestMessage } from "../workflow/SourceEndpoints";
import { entryPoint, type EntryPoint } from "../workflow/entry-point";

/** The endpoint of a push source that a workflow uses. */
export function SendToSource({ id, document }: { id: string; document: JsonObject }) {
  const { data: [workflow] = [] } = useQuery(usedByQuery("sources", id));
  const entry = entryPoint(document);
  return entry && workflow !== undefined && <SendViaWorkflow workflow={workflow} entry={entry} />;
}

function SendViaWorkflow({ workflow, entry }: { workflow: string; entry: EntryPoint }) {
  const { data: loaded } = useQuery(workflowQuery(workflow));
  return (
    loaded && (
      <Box my="sm">
        <SendTestMessage workflow={loaded.view} entry={entry} />
      </Box>
    )
  );
}
