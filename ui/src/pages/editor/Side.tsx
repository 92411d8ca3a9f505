import { Alert, Button, Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useEffect, useMemo, useRef, useState } from "react";
import { connectionsQuery } from "../../api/connections";
import type { ProblemAt } from "../../api/problem";
import type { Held } from "../../api/workflows";
import { ComingContext } from "../../databases/message";
import { fieldsOf } from "../../editor/compare";
import { branchOf, graphOf, rareWays, type Graph, type GraphEdge, type GraphNode } from "../../editor/graph";
import { withGovernance } from "../../editor/governance";
import { settingsOf, withSettings, workflowSchema } from "../../editor/settings";
import { doneAt } from "../../editor/trace";
import { ObjectField } from "../../forms/containers";
import { FormContext } from "../../forms/Field";
import { focusField } from "../../forms/focus";
import { isObject } from "../../format/exact";
import { editorText as text } from "../../text/editor";
import { EndSettings } from "./EndPanel";
import { SampleFields } from "./fields/SampleFields";
import { GovernanceFields } from "./GovernanceFields";
import { Inspect } from "./Inspect";
import { liveSample } from "./liveSample";
import { NodeName, NodeSettings } from "./NodePanel";
import { Preview, SampleMessage } from "./Preview";
import { useSample } from "./sample";
import { SendTo } from "./SendTo";
import type { Session } from "./session";
import { fieldOf } from "./useFindings";
import { useTrace } from "./useTrace";
import { SENDING, type BenchState } from "./useBench";
import type { Shown } from "./useGraph";

const NO_FIELDS: ReadonlyMap<string, string> = new Map();

interface Props {
  readonly session: Session;
  readonly held: Held | undefined;
  readonly bench: BenchState;
  readonly shown: Shown;
  readonly problems: readonly ProblemAt[];
  readonly readOnly: boolean;
}

const isEnd = (node: GraphNode): node is GraphNode & { type: "source" | "sink" } =>
  node.type === "source" || node.type === "sink";

/** A step's optional outputs that are not connected yet. */
const unled = (graph: Graph, node: GraphNode) =>
  rareWays(node).filter(
    (way) => !graph.edges.some((edge) => edge.source_id === node.id && branchOf(edge) === way),
  );

/** The side panel for a step, an edge or the workflow settings. */
export function Side(props: Props) {
  const { bench, shown } = props;
  const { search } = bench;
  const { graph } = shown;
  const at = graph.nodes.findIndex((node) => node.id === search.node);
  const node = graph.nodes[at];
  const edge = graph.edges.find((each) => each.id === search.edge);
  if (node) return <NodeSide key={`${node.id} ${bench.round}`} {...props} node={node} at={at} />;
  if (edge) return <EdgeSide key={edge.id} {...props} edge={edge} />;
  return search.settings ? <WorkflowSide key={bench.round} {...props} /> : null;
}

/** Captures the next message entering the live version; `undefined` if none is live. */
function entering(held: Held | undefined) {
  if (!held?.view.active) return undefined;
  const { nodes, edges } = graphOf(held.document);
  const source = nodes.find((node) => node.type === "source");
  const edge = edges.find((each) => each.source_id === source?.id);
  return edge && (() => liveSample(held.view.id, edge.id));
}

/** Focuses the requested field, or the first one. */
function useWanted({ wanted, setWanted }: BenchState, id: string) {
  const place = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (wanted === undefined) return;
    if (wanted === id) {
      // For a new source or sink, focus its configuration instead of the selector.
      const first = ['[id^="/config/"]', "input, select, textarea"].map((each) =>
        place.current?.querySelector<HTMLElement>(each),
      );
      first.find((each) => each)?.focus();
    } else if (wanted.startsWith("/")) focusField(fieldOf(wanted));
    else return;
    setWanted(undefined);
  }, [wanted, setWanted, id]);
  return place;
}

function NodeSide({
  session,
  held,
  bench,
  shown,
  problems,
  readOnly,
  node,
  at,
}: Props & { node: GraphNode; at: number }) {
  const { id } = node;
  const { graph, document } = shown;
  const { actions } = bench;
  const place = useWanted(bench, id);
  const [sample, setSample] = useSample(session.id);
  const { data: traced, error } = useTrace(document, sample, !readOnly);
  const pointer = `/nodes/${at}`;
  const input = traced && doneAt(graph, traced.trace, id).input;
  const fields = useMemo(() => (input && fieldsOf(input.payload)) ?? NO_FIELDS, [input]);
  const [below, setBelow] = useState<HTMLElement | null>(null);
  const coming = useMemo(
    () => (fields.size > 0 ? { fields, place: below, setPlace: setBelow } : undefined),
    [fields, below],
  );
  return (
    <Inspect
      title={
        <NodeName
          id={id}
          graph={graph}
          readOnly={readOnly}
          onRename={(to) => {
            actions.rename(id, to);
            bench.open({ node: to });
          }}
        />
      }
      onRemove={readOnly ? undefined : () => bench.remove({ node: id })}
      onClose={bench.close}
    >
      <Stack gap="md" ref={place}>
        {isEnd(node) ? (
          <ComingContext value={coming}>
            <EndSettings
              node={node}
              type={bench.making[id]}
              readOnly={readOnly}
              onMake={(type) => bench.make(id, type)}
              onChoose={(ref) => {
                actions.refer(id, ref);
                bench.make(id, undefined);
              }}
            />
          </ComingContext>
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
          unled(graph, node).map((branch) => (
            <Button
              key={branch}
              variant="default"
              onClick={(event) =>
                bench.editing.onAdd({ from: id, branch }, event.currentTarget.getBoundingClientRect())
              }
            >
              {text.node.rare[branch]}
            </Button>
          ))}
        {node.type === "source" && node.ref_id && (
          <SendTo
            held={held}
            source={node.ref_id}
            isNext={bench.wanted === SENDING}
            sample={sample}
            onSent={(payload) => setSample({ payload, origin: "pinned" })}
          />
        )}
        {!readOnly && (
          <Stack gap="xs" component="section" aria-label={text.preview.title}>
            <SampleMessage sample={sample} onChange={setSample} onTake={entering(held)} />
            <Preview id={id} graph={graph} traced={traced} error={error} />
          </Stack>
        )}
      </Stack>
    </Inspect>
  );
}

function EdgeSide({ bench, shown, readOnly, edge }: Props & { edge: GraphEdge }) {
  const promised = shown.guarantees.get(edge.id);
  return (
    <Inspect
      title={
        <Title order={2} fz="md" style={{ flex: 1, overflowWrap: "anywhere" }}>
          {text.edge.title(edge.source_id, edge.target_id)}
        </Title>
      }
      onRemove={readOnly ? undefined : () => bench.remove({ edge: edge.id })}
      onClose={bench.close}
    >
      <Stack gap="sm">
        <Title order={3} fz="sm">
          {text.edge.promise}: {promised?.short}
        </Title>
        <Text size="sm">{promised?.long}</Text>
        {promised?.refused !== undefined && (
          <Alert color="red" title={text.edge.refused}>
            {promised.refused}
          </Alert>
        )}
        {!readOnly && (
          <Button variant="default" onClick={bench.keys.add}>
            {text.edge.insert}
          </Button>
        )}
      </Stack>
    </Inspect>
  );
}

/** Maximum sinks offered as the dead-letter sink. */
const SINKS = { page: 1, limit: 200 } as const;

function WorkflowSide({ session, bench, shown, problems, readOnly }: Props) {
  const place = useWanted(bench, "");
  const { data: sinks } = useQuery(connectionsQuery("sinks", SINKS));
  const { nodes } = shown.graph;
  const schema = useMemo(() => {
    const isUsed = (id: string) => nodes.some((node) => node.type === "sink" && node.ref_id === id);
    return workflowSchema(sinks?.data.map(({ id }) => id).filter((id) => !isUsed(id)) ?? []);
  }, [sinks, nodes]);
  const { edit } = session.draft.getState();
  return (
    <Inspect
      title={
        <Title order={2} fz="md" style={{ flex: 1 }}>
          {text.tool.settings}
        </Title>
      }
      onRemove={undefined}
      onClose={bench.close}
    >
      <div ref={place}>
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
    </Inspect>
  );
}
