import { workflowText } from "../../text/workflows";
import { bundle, type Named, type Template } from "./catalog";

const strings = workflowText.template;

const field = { label: strings.webhookHttp.field, hint: strings.webhookHttp.fieldHint, initial: () => "" };

/** A webhook-to-HTTP workflow with an extra file sink, whose role depends on the template. */
function withFile(workflow: Named, url: string, role: string) {
  const { id } = workflow;
  const created = bundle(
    workflow,
    { type: "webhook", config: { path: id } },
    { type: "http", config: { url } },
  );
  const file = { id: `${id}-${role}`, type: "file", config: { filename: `data/${id}-${role}.ndjson` } };
  return { ...created, sinks: [...created.sinks, file], file: file.id };
}

/** Templates with a secondary route. */
export const BRANCHING_TEMPLATES: readonly Template[] = [
  {
    key: "routing",
    ...strings.routing,
    name: "routing",
    field,
    bundle: (named, url) => {
      const { file, workflow, ...connections } = withFile(named, url, "rest");
      const conditions = [{ field: "total", operator: ">", value: "1000" }];
      const nodes = [
        ...workflow.nodes,
        { id: "large", type: "condition", config: { conditions } },
        { id: "rest", type: "sink", ref_id: file },
      ];
      const edges = [
        { id: "in-large", source_id: "in", target_id: "large" },
        { id: "large-out", source_id: "large", target_id: "out", config: { label: "true" } },
        { id: "large-rest", source_id: "large", target_id: "rest", config: { label: "false" } },
      ];
      return { workflow: { ...workflow, nodes, edges }, ...connections };
    },
  },
  {
    key: "fallback",
    ...strings.fallback,
    name: "with-fallback",
    field,
    bundle: (named, url) => {
      const { file, workflow, sources, sinks } = withFile(named, url, "aside");
      const config = { primary_id: `${named.id}-out`, fallback_ids: [file] };
      const failover = { id: `${named.id}-either`, type: "failover", config };
      const nodes = workflow.nodes.map((node) =>
        node.type === "sink" ? { ...node, ref_id: failover.id } : node,
      );
      return { workflow: { ...workflow, nodes }, sources, sinks: [...sinks, failover] };
    },
  },
  {
    key: "deadLetters",
    ...strings.deadLetters,
    name: "with-dead-letters",
    field,
    bundle: (named, url) => {
      const { file, workflow, ...connections } = withFile(named, url, "letters");
      return { workflow: { ...workflow, dead_letter_sink_id: file }, ...connections };
    },
  },
];
