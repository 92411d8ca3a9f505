import { Button, Text } from "@mantine/core";
import { useState } from "react";
import type { StoreApi } from "zustand";
import { without } from "../../app/searchParams";
import type { Graph, GraphEdge } from "../../editor/graph";
import { RequirePermission } from "../../components/RequirePermission";
import { traceText } from "../../text/trace";
import { liveText } from "../../text/live";
import { MessageTrace } from "./trace/MessageTrace";
import type { TracedMessage } from "./trace/useMessageTrace";
import { DeadLetterTrace, TraceById } from "./trace/StoredMessageTrace";
import type { Path } from "./trace/path";
import { Panel } from "./Panel";
import { NodePanel } from "./graph/NodePanel";
import { ValuesProvider } from "./graph/useValues";
import type { Values } from "./graph/values";
import { parseDeadLetterRef, type WorkflowSearch } from "./search";
import type { Row } from "./tap/sample";
import { TapPanel } from "./tap/TapPanel";
import { useWorkflowNavigation } from "./useWorkflowNavigation";

interface Props {
  readonly id: string;
  readonly graph: Graph;
  readonly store: StoreApi<Values>;
  readonly search: WorkflowSearch;
  readonly onPath: (path: Path | undefined) => void;
}

/** The side panel: a message trace, an edge's live tap, or a step's status. */
export function DetailPanel({ id, graph, store, search, onPath }: Props) {
  const { open } = useWorkflowNavigation(id);
  const close = () => open({});
  const { journey, message } = search;
  const deadLetter = journey === undefined ? undefined : parseDeadLetterRef(journey);
  if (deadLetter || message !== undefined) {
    return (
      <Panel
        key={journey ?? message}
        title={
          journey === undefined
            ? traceText.title(message ?? "")
            : traceText.deadLetterTitle(journey.replace(":", "/"))
        }
        onClose={close}
      >
        <RequirePermission operation="getDeadLetter" role="Editor">
          {deadLetter ? (
            <DeadLetterTrace id={id} graph={graph} {...deadLetter} onPath={onPath} />
          ) : (
            <TraceById id={id} graph={graph} message={message ?? ""} onPath={onPath} />
          )}
        </RequirePermission>
      </Panel>
    );
  }
  const edge = graph.edges.find((edge) => edge.id === search.edge);
  if (edge) {
    return (
      <Panel key={edge.id} title={liveText.tap.title(edge.source_id, edge.target_id)} onClose={close}>
        <RequirePermission operation="tapEdge" role="Editor">
          <EdgeTap id={id} edge={edge} search={search} onPath={onPath} />
        </RequirePermission>
      </Panel>
    );
  }
  const node = graph.nodes.find((node) => node.id === search.node);
  if (!node) return null;
  return (
    <Panel key={node.id} title={liveText.node.title(node.id)} onClose={close}>
      <ValuesProvider value={store}>
        <NodePanel id={id} node={node} />
      </ValuesProvider>
    </Panel>
  );
}

/** An edge's live tap. Its rows are preserved while one message is being traced. */
function EdgeTap({
  id,
  edge,
  search,
  onPath,
}: Pick<Props, "id" | "search" | "onPath"> & { edge: GraphEdge }) {
  const { change } = useWorkflowNavigation(id);
  const [traced, setTraced] = useState<TracedMessage>();
  const traceRow = ({ message, entered, number, epoch }: Row) =>
    setTraced({
      message,
      original: entered ?? message,
      position: { epoch, seqs: [number] },
    });
  return (
    <>
      {traced && (
        <>
          <Button size="xs" variant="default" mb="xs" onClick={() => setTraced(undefined)}>
            {traceText.back}
          </Button>
          <Text fw={600} size="sm" style={{ overflowWrap: "anywhere" }}>
            {traceText.title(traced.message.id)}
          </Text>
          <MessageTrace id={id} traced={traced} onPath={onPath} />
        </>
      )}
      <div hidden={traced !== undefined}>
        <TapPanel
          workflow={id}
          edge={edge}
          contains={search.contains}
          isTracing={traced !== undefined}
          onContains={(contains) =>
            change((before) => ({ ...without(before, "contains"), ...(contains ? { contains } : {}) }))
          }
          onOpen={traceRow}
        />
      </div>
    </>
  );
}
