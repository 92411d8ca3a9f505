import { Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { connectionQuery, connectorsQuery, testSaved } from "../../../api/connections";
import { workflowQuery } from "../../../api/workflows";
import { useCan } from "../../../app/session";
import { graphOf } from "../../../editor/graph";
import type { Schema } from "../../../forms/schema";
import { member, scalar } from "../../../format/exact";
import { workflowText } from "../../../text/workflows";
import { needsReview, CheckResults } from "./CheckResults";

const text = workflowText.template;

/** The workflow's source, if it is a CDC source with database prerequisites. */
function useDatabase(workflow: string): string | undefined {
  const { data: loaded } = useQuery(workflowQuery(workflow));
  const source = loaded && graphOf(loaded.document).nodes.find((node) => node.type === "source")?.ref_id;
  const { data } = useQuery({ ...connectionQuery("sources", source ?? ""), enabled: source !== undefined });
  const { data: connectors = [] } = useQuery(connectorsQuery);
  const type = scalar(member(data?.document, "type"));
  const connector = connectors.find(
    (connector) => connector.direction === "source" && connector.type === type,
  );
  const properties = (connector?.schema as Schema | undefined)?.properties;
  return properties?.["tables"] && properties["snapshot"] ? source : undefined;
}

/** The unmet database prerequisites, shown before starting a workflow. */
export function Readiness({ workflow }: { workflow: string }) {
  const source = useDatabase(workflow);
  const can = useCan()("testSavedSource");
  const { data, isFetching } = useQuery({
    queryKey: ["sources", "ready", source],
    queryFn: () => testSaved("sources", source ?? ""),
    enabled: can && source !== undefined,
    retry: false,
    staleTime: 0,
  });
  if (isFetching) {
    return (
      <Text size="sm" c="dimmed" role="status">
        {text.checking}
      </Text>
    );
  }
  return data && needsReview(data) ? <CheckResults source={data} /> : null;
}
