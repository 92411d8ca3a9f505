import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import type { Schemas } from "../../../api/client";
import { deadLettersQuery } from "../../../api/deadLetters";
import { traceQuery } from "../../../api/trace";
import { versionQuery } from "../../../api/workflows";
import { useLive } from "../../../app/live";
import { useCan } from "../../../app/session";
import { graphOf } from "../../../editor/graph";
import { isObject, parseExact } from "../../../format/exact";
import { deliveries } from "./deliveries";
import { sampleOf } from "./sample";

type MessageView = Schemas["MessageView"];

/** A traced message and where it was observed. */
export interface TracedMessage {
  readonly message: MessageView;
  /** The message as it entered the graph; `undefined` if that is not stored. */
  readonly original: MessageView | undefined;
  /** Its sequence number, and the run that the number belongs to. */
  readonly position?: { readonly seq: number | undefined; readonly epoch: number | undefined };
}

/** Traces a message through the live version to each sink. */
export function useMessageTrace(id: string, { message, original, position }: TracedMessage) {
  const can = useCan()("traceMessage");
  const status = useLive((live) => live.metricsByWorkflow[id]?.status);
  const version = status?.version ?? undefined;
  const { data: document } = useQuery({
    ...versionQuery(id, version ?? 0),
    enabled: version !== undefined && can,
  });
  const graph = useMemo(() => {
    const running = document === undefined ? undefined : parseExact(document);
    return graphOf(isObject(running) ? running : {});
  }, [document]);
  const isComplete = original !== undefined && original.truncated == null;
  const trace = useQuery({
    ...traceQuery(id, version ?? 0, document ?? "", sampleOf(original ?? message)),
    enabled: document !== undefined && isComplete,
  });
  const deadLetters = useQuery({
    ...deadLettersQuery(id, { message: message.id, closed: true }, { limit: 100 }),
    // An unreachable sink may still reject it later.
    refetchInterval: 5_000,
  });
  const isKnown = deadLetters.data?.nodes.every((node) => node.answered) === true;
  // Sequence numbers from another run may refer to another node's log.
  const seq = position && position.epoch === status?.epoch ? position.seq : undefined;
  const sinkDeliveries = deliveries({
    status,
    seq,
    trace: trace.data,
    graph,
    deadLetters: isKnown ? deadLetters.data?.data : undefined,
  });
  return { version, isComplete, trace, seq, deliveries: sinkDeliveries };
}
