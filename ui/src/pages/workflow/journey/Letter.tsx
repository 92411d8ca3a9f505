import { Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { letterQuery, lettersQuery, type DeadLetter } from "../../../api/deadLetters";
import type { Graph } from "../../../editor/graph";
import { Empty } from "../../../parts/Empty";
import { Loaded } from "../../../parts/Loaded";
import { journeyText } from "../../../text/journey";
import { silent } from "../../dead-letters/letters";
import { Journey } from "./Journey";
import { isUnchangedAt, type Path } from "./path";
import { viewOf } from "./sample";
import type { Followed } from "./useWay";

const text = journeyText.found;

interface Props {
  readonly id: string;
  readonly graph: Graph;
  readonly onPath: (path: Path | undefined) => void;
}

/** The trace of a dead letter's message. */
export function LetterJourney({ id, graph, node, seq, onPath }: Props & { node: string; seq: number }) {
  const query = useQuery(letterQuery(id, node, seq));
  return (
    <Loaded query={query}>
      {(found) => {
        const followed = followedOf(found, graph);
        return followed ? (
          <Journey id={id} followed={followed} onPath={onPath} />
        ) : (
          <Text size="sm">{journeyText.nothing}</Text>
        );
      }}
    </Loaded>
  );
}

/**
 * A message rejected by a sink is stored as the sink received it. That equals the original only if no
 * upstream step modifies it.
 */
function followedOf(letter: DeadLetter, graph: Graph): Followed | undefined {
  const message = viewOf(letter);
  if (!message) return undefined;
  const { at, id } = letter.origin;
  const sink = graph.nodes.find((node) => node.type === "sink" && node.ref_id === id);
  const isAsItCame = at === "node" || (sink !== undefined && isUnchangedAt(graph, sink.id));
  return { message, entered: isAsItCame ? message : undefined };
}

/** The trace of a message known only by ID, looked up among stored messages. */
export function MessageJourney({ id, graph, message, onPath }: Props & { message: string }) {
  const query = useQuery(lettersQuery(id, { message, closed: true }, { limit: 100 }));
  return (
    <Loaded query={query}>
      {(page) => {
        const latest = page.data.toSorted((a, b) => b.at_ms - a.at_ms)[0];
        if (latest) {
          return <LetterJourney id={id} graph={graph} node={latest.node} seq={latest.seq} onPath={onPath} />;
        }
        const away = silent(page);
        return (
          <Empty title={text.none}>
            {text.noneHint} {away.length > 0 && text.silent(away.join(", "))}
          </Empty>
        );
      }}
    </Loaded>
  );
}
