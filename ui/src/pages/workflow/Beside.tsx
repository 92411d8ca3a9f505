import { Button, Text } from "@mantine/core";
import { useState } from "react";
import type { StoreApi } from "zustand";
import { without } from "../../app/address";
import type { Graph, GraphEdge } from "../../editor/graph";
import { Needs } from "../../parts/Needs";
import { journeyText } from "../../text/journey";
import { liveText } from "../../text/live";
import { Journey } from "./journey/Journey";
import type { Followed } from "./journey/useWay";
import { LetterJourney, MessageJourney } from "./journey/Letter";
import type { Path } from "./journey/path";
import { Panel } from "./Panel";
import { NodePanel } from "./picture/NodePanel";
import { ValuesProvider } from "./picture/useValues";
import type { Values } from "./picture/values";
import { letterOf, type WorkflowSearch } from "./search";
import type { Row } from "./tap/sample";
import { TapPanel } from "./tap/TapPanel";
import { useGo } from "./useGo";

interface Props {
  readonly id: string;
  readonly graph: Graph;
  readonly store: StoreApi<Values>;
  readonly search: WorkflowSearch;
  readonly onPath: (path: Path | undefined) => void;
}

/** The side panel: a message trace, an edge's live tap, or a step's status. */
export function Beside({ id, graph, store, search, onPath }: Props) {
  const { open } = useGo(id);
  const close = () => open({});
  const { journey, message } = search;
  const letter = journey === undefined ? undefined : letterOf(journey);
  if (letter || message !== undefined) {
    return (
      <Panel key={journey ?? message} title={journeyText.title(message ?? journey ?? "")} onClose={close}>
        <Needs operation="getDeadLetter" role="Editor">
          {letter ? (
            <LetterJourney id={id} graph={graph} {...letter} onPath={onPath} />
          ) : (
            <MessageJourney id={id} graph={graph} message={message ?? ""} onPath={onPath} />
          )}
        </Needs>
      </Panel>
    );
  }
  const edge = graph.edges.find((each) => each.id === search.edge);
  if (edge) {
    return (
      <Panel key={edge.id} title={liveText.tap.title(edge.source_id, edge.target_id)} onClose={close}>
        <Needs operation="tapEdge" role="Editor">
          <Tapped id={id} edge={edge} search={search} onPath={onPath} />
        </Needs>
      </Panel>
    );
  }
  const node = graph.nodes.find((each) => each.id === search.node);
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
function Tapped({ id, edge, search, onPath }: Pick<Props, "id" | "search" | "onPath"> & { edge: GraphEdge }) {
  const { change } = useGo(id);
  const [followed, setFollowed] = useState<Followed>();
  const follow = ({ message, entered, number, epoch }: Row) =>
    setFollowed({ message, entered: entered ?? message, place: { seq: number, epoch } });
  return (
    <>
      {followed && (
        <>
          <Button size="xs" variant="default" mb="xs" onClick={() => setFollowed(undefined)}>
            {journeyText.back}
          </Button>
          <Text fw={600} size="sm" style={{ overflowWrap: "anywhere" }}>
            {journeyText.title(followed.message.id)}
          </Text>
          <Journey id={id} followed={followed} onPath={onPath} />
        </>
      )}
      <div hidden={followed !== undefined}>
        <TapPanel
          workflow={id}
          edge={edge}
          contains={search.contains}
          isHeld={followed !== undefined}
          onContains={(contains) =>
            change((before) => ({ ...without(before, "contains"), ...(contains ? { contains } : {}) }))
          }
          onOpen={follow}
        />
      </div>
    </>
  );
}
