import { Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { deadLetterQuery, deadLettersQuery, type DeadLetter } from "../../../api/deadLetters";
import type { Graph } from "../../../editor/graph";
import { Empty } from "../../../components/Empty";
import { Loaded } from "../../../components/Loaded";
import { traceText } from "../../../text/trace";
import { unresponsiveNodes } from "../../dead-letters/letters";
import { MessageTrace } from "./MessageTrace";
import { isUnchangedAt, type Path } from "./path";
import { viewOf } from "./sample";
import type { TracedMessage } from "./useMessageTrace";

const text = traceText.lookup;

interface Props {
  readonly id: string;
  readonly graph: Graph;
  readonly onPath: (path: Path | undefined) => void;
}

/** The trace of a dead letter's message. */
export function DeadLetterTrace({ id, graph, node, seq, onPath }: Props & { node: string; seq: number }) {
  const query = useQuery(deadLetterQuery(id, node, seq));
  return (
    <Loaded query={query}>
      {(data) => {
        const traced = tracedMessageOf(data, graph);
        return traced ? (
          <MessageTrace id={id} traced={traced} onPath={onPath} />
        ) : (
          <Text size="sm">{traceText.noMessage}</Text>
        );
      }}
    </Loaded>
  );
}

/**
 * A message rejected by a sink is stored as the sink received it. That equals the original only if no
 * upstream step modifies it.
 */
function tracedMessageOf(deadLetter: DeadLetter, graph: Graph): TracedMessage | undefined {
  const message = viewOf(deadLetter);
  if (!message) return undefined;
  const { at, id } = deadLetter.origin;
  const sink = graph.nodes.find((node) => node.type === "sink" && node.ref_id === id);
  const isOriginal = at === "node" || (sink !== undefined && isUnchangedAt(graph, sink.id));
  return { message, original: isOriginal ? message : undefined, deadLetter };
}

/** The trace of a message known only by ID, looked up among stored messages. */
export function TraceById({ id, graph, message, onPath }: Props & { message: string }) {
  const query = useQuery(deadLettersQuery(id, { message, closed: true }, { limit: 100 }));
  return (
    <Loaded query={query}>
      {(page) => {
        const latest = page.data.toSorted((a, b) => b.at_ms - a.at_ms)[0];
        if (latest) {
          return (
            <DeadLetterTrace id={id} graph={graph} node={latest.node} seq={latest.seq} onPath={onPath} />
          );
        }
        const unresponsive = unresponsiveNodes(page);
        return (
          <Empty title={text.none}>
            {text.noneHint} {unresponsive.length > 0 && text.unresponsive(unresponsive.join(", "))}
          </Empty>
        );
      }}
    </Loaded>
  );
}
