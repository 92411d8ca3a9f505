import { Alert, Button, Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useEffect, useMemo, useRef, useState } from "react";
import { connectionsQuery } from "../../api/connections";
import type { ProblemAt } from "../../api/problem";
import type { LoadedWorkflow } from "../../api/workflows";
import { IncomingMessageContext } from "../../databases/message";
import { fieldsOf } from "../../editor/compare";
import {
  branchOf,
  graphOf,
  optionalOutputs,
  type Graph,
  type GraphEdge,
  type GraphNode,
} from "../../editor/graph";
import { withGovernance } from "../../editor/governance";
import { settingsOf, withSettings, workflowSchema } from "../../editor/settings";
import { stepResultAt } from "../../editor/trace";
import { ObjectField } from "../../forms/containers";
import { FormContext } from "../../forms/Field";
import { focusField } from "../../forms/focus";
import { isObject } from "../../format/exact";
import { editorText as text } from "../../text/editor";
import { ConnectionSettings } from "./ConnectionPanel";
import { SampleFields } from "./fields/SampleFields";
import { GovernanceFields } from "./GovernanceFields";
import { Inspector } from "./Inspector";
import { liveSample } from "./liveSample";
import { NodeName, NodeSettings } from "./NodePanel";
import { Preview, SampleMessage } from "./Preview";
import { useSample } from "./sample";
import { TestMessagePanel } from "./TestMessagePanel";
import type { EditSession } from "./session";
import { fieldOf } from "./useFindings";
import { useTrace } from "./useTrace";
import { SENDING, type WorkbenchState } from "./useWorkbench";
import type { DraftView } from "./useGraph";

const NO_FIELDS: ReadonlyMap<string, string> = new Map();

interface Props {
  readonly session: EditSession;
  readonly loaded: LoadedWorkflow | undefined;
  readonly workbench: WorkbenchState;
  readonly shown: DraftView;
  readonly problems: readonly ProblemAt[];
  readonly readOnly: boolean;
}

const isEnd = (node: GraphNode): node is GraphNode & { type: "source" | "sink" } =>
  node.type === "source" || node.type === "sink";

/** A step's optional outputs that are not connected yet. */
const unconnectedOutputs = (graph: Graph, node: GraphNode) =>
  optionalOutputs(node).filter(
    (way) => !graph.edges.some((edge) => edge.source_id === node.id && branchOf(edge) === way),
  );

/** The side panel for a step, an edge or the workflow settings. */
export function SidePanel(props: Props) {
  const { workbench, shown } = props;
  const { search } = workbench;
  const { graph } = shown;
  const index = graph.nodes.findIndex((node) => node.id === search.node);
  const node = graph.nodes[index];
  const edge = graph.edges.find((each) => each.id === search.edge);
  if (node) return <NodeSide key={`${node.id} ${workbench.round}`} {...props} node={node} at={index} />;
  if (edge) return <EdgeSide key={edge.id} {...props} edge={edge} />;
  return search.settings ? <WorkflowSide key={workbench.round} {...props} /> : null;
}

/** Captures the next message entering the live version; `undefined` if none is live. */
function entering(loaded: LoadedWorkflow | undefined) {
  if (!loaded?.view.active) return undefined;
  const { nodes, edges } = graphOf(loaded.document);
  const source = nodes.find((node) => node.type === "source");
  const edge = edges.find((each) => each.source_id === source?.id);
  return edge && (() => liveSample(loaded.view.id, edge.id));
}

/** Focuses the requested field, or the first one. */
function useRequestedFocus({ wanted, setWanted }: WorkbenchState, id: string) {
  const containerRef = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (wanted === undefined) return;
    if (wanted === id) {
      // For a new source or sink, focus its configuration instead of the selector.
      const first = ['[id^="/config/"]', "input, select, textarea"].map((each) =>
        containerRef.current?.querySelector<HTMLElement>(each),
      );
      first.find((each) => each)?.focus();
    } else if (wanted.startsWith("/")) focusField(fieldOf(wanted));
    else return;
    setWanted(undefined);
  }, [wanted, setWanted, id]);
  return containerRef;
}

function NodeSide({
  session,
  loaded,
  workbench,
  shown,
  problems,
  readOnly,
  node,
  at,
}: Props & { node: GraphNode; at: number }) {
  const { id } = node;
  const { graph, document } = shown;
  const { actions } = workbench;
  const containerRef = useRequestedFocus(workbench, id);
  const [sample, setSample] = useSample(session.id);
  const { data: traced, error } = useTrace(document, sample, !readOnly);
  const pointer = `/nodes/${at}`;
  const input = traced && stepResultAt(graph, traced.trace, id).input;
  const fields = useMemo(() => (input && fieldsOf(input.payload)) ?? NO_FIELDS, [input]);
  const [below, setBelow] = useState<HTMLElement | null>(null);
  const coming = useMemo(
    () => (fields.size > 0 ? { fields, place: below, setPlace: setBelow } : undefined),
    [fields, below],
  );
  return (
    <Inspector
      title={
        <NodeName
          id={id}
          graph={graph}
          readOnly={readOnly}
          onRename={(to) => {
            actions.rename(id, to);
            workbench.open({ node: to });
          }}
        />
      }
      onRemove={readOnly ? undefined : () => workbench.remove({ node: id })}
      onClose={workbench.close}
    >
      <Stack gap="md" ref={containerRef}>
        {isEnd(node) ? (
          <IncomingMessageContext value={coming}>
            <ConnectionSettings
              node={node}
              type={workbench.making[id]}
              readOnly={readOnly}
              onMake={(type) => workbench.make(id, type)}
              onChoose={(ref) => {
                actions.refer(id, ref);
                workbench.make(id, undefined);
              }}
            />
          </IncomingMessageContext>
        ) : (
          <SampleFields fields={readOnly ? NO_FIELDS : fields}>
            <NodeSettings
              node={node}
              pointer={pointer}
              problems={problems}
              fields={[...fields.keys()]}
              readOnly={readOnly}
              actions={actions}
            />
          </SampleFields>
        )}
        {!readOnly &&
          unconnectedOutputs(graph, node).map((branch) => (
            <Button
              key={branch}
              variant="default"
              onClick={(event) =>
                workbench.editing.onAdd({ from: id, branch }, event.currentTarget.getBoundingClientRect())
              }
            >
              {text.node.rare[branch]}
            </Button>
          ))}
        {node.type === "source" && node.ref_id && (
          <TestMessagePanel
            loaded={loaded}
            source={node.ref_id}
            isNext={workbench.wanted === SENDING}
            sample={sample}
            onSent={(payload) => setSample({ payload, origin: "pinned" })}
          />
        )}
        {!readOnly && (
          <Stack gap="xs" component="section" aria-label={text.preview.title}>
            <SampleMessage sample={sample} onChange={setSample} onTake={entering(loaded)} />
            <Preview id={id} graph={graph} traced={traced} error={error} />
          </Stack>
        )}
      </Stack>
    </Inspector>
  );
}

function EdgeSide({ workbench, shown, readOnly, edge }: Props & { edge: GraphEdge }) {
  const guarantee = shown.guarantees.get(edge.id);
  return (
    <Inspector
      title={
        <Title order={2} fz="md" style={{ flex: 1, overflowWrap: "anywhere" }}>
          {text.edge.title(edge.source_id, edge.target_id)}
        </Title>
      }
      onRemove={readOnly ? undefined : () => workbench.remove({ edge: edge.id })}
      onClose={workbench.close}
    >
      <Stack gap="sm">
        <Title order={3} fz="sm">
          {text.edge.promise}: {guarantee?.short}
        </Title>
        <Text size="sm">{guarantee?.long}</Text>
        {guarantee?.refused !== undefined && (
          <Alert color="red" title={text.edge.refused}>
            {guarantee.refused}
          </Alert>
        )}
        {!readOnly && (
          <Button variant="default" onClick={workbench.keys.add}>
            {text.edge.insert}
          </Button>
        )}
      </Stack>
    </Inspector>
  );
}

/** Maximum sinks offered as the dead-letter sink. */
const SINKS = { page: 1, limit: 200 } as const;

function WorkflowSide({ session, workbench, shown, problems, readOnly }: Props) {
  const containerRef = useRequestedFocus(workbench, "");
  const { data: sinks } = useQuery(connectionsQuery("sinks", SINKS));
  const { nodes } = shown.graph;
  const schema = useMemo(() => {
    const isUsed = (id: string) => nodes.some((node) => node.type === "sink" && node.ref_id === id);
    return workflowSchema(sinks?.data.map(({ id }) => id).filter((id) => !isUsed(id)) ?? []);
  }, [sinks, nodes]);
  const { edit } = session.draft.getState();
  return (
    <Inspector
      title={
        <Title order={2} fz="md" style={{ flex: 1 }}>
          {text.tool.settings}
        </Title>
      }
      onRemove={undefined}
      onClose={workbench.close}
    >
      <div ref={containerRef}>
        <FormContext value={{ root: schema, problems, readOnly }}>
          <ObjectField
            schema={schema}
            label={text.tool.settings}
            pointer=""
            value={settingsOf(shown.document)}
            onChange={(next) =>
              edit((document) => withSettings(document, isObject(next) ? next : {}), "settings")
            }
          />
        </FormContext>
        <GovernanceFields
          document={shown.document}
          problems={problems}
          readOnly={readOnly}
          onChange={(next) => edit((document) => withGovernance(document, next), "settings")}
        />
      </div>
    </Inspector>
  );
}
