import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import type { Schemas } from "../../../api/client";
import type { DeadLetter } from "../../../api/deadLetters";
import { outcomesQuery, type MessagePosition } from "../../../api/messages";
import { traceQuery } from "../../../api/trace";
import { versionQuery } from "../../../api/workflows";
import { useLive } from "../../../app/live";
import { graphOf, isStateful } from "../../../editor/graph";
import { isObject, parseExact } from "../../../format/exact";
import { commonDeliveries, deadLetterDeliveries, withFilters } from "./deliveries";
import { untilStatefulSteps } from "./path";
import { sampleOf } from "./sample";

type MessageView = Schemas["MessageView"];

/** A traced message and where it was observed. */
export interface TracedMessage {
  readonly message: MessageView;
  /** The message as it entered the graph; `undefined` if that is not stored. */
  readonly original: MessageView | undefined;
  /** Its place in the buffer. With several sequence numbers, it is one of those messages. */
  readonly position?: MessagePosition | undefined;
  /** The dead letter that the message was taken from. */
  readonly deadLetter?: DeadLetter;
}

/** A message's recorded outcomes, and its trace through the version that handled it. */
export function useMessageTrace(id: string, { message, original, position, deadLetter }: TracedMessage) {
  const status = useLive((live) => live.metricsByWorkflow[id]?.status);
  const outcomes = useQuery(outcomesQuery(id, position));
  const handledBy = outcomes.data?.data.at(-1)?.version ?? undefined;
  const version = outcomes.isLoading ? undefined : (handledBy ?? status?.version ?? undefined);

  const document = useQuery({ ...versionQuery(id, version ?? 0), enabled: version !== undefined });
  const graph = useMemo(() => {
    const parsed = document.data === undefined ? undefined : parseExact(document.data);
    return graphOf(isObject(parsed) ? parsed : {});
  }, [document.data]);
  const isComplete = original !== undefined && original.truncated == null;
  const trace = useQuery({
    ...traceQuery(id, version ?? 0, document.data ?? "", sampleOf(original ?? message)),
    enabled: document.data !== undefined && isComplete,
    select: untilStatefulSteps,
  });

  const sinks = (status?.sinks ?? []).filter((sink) => !isStateful(sink.type)).map((sink) => sink.id);
  const recorded = deadLetter ? deadLetterDeliveries(deadLetter, sinks) : commonDeliveries(outcomes.data);
  const deliveries =
    handledBy !== undefined && trace.data ? withFilters(recorded, graph, trace.data) : recorded;
  return {
    version,
    handledBy,
    versionError: document.error,
    isComplete,
    trace,
    deliveries: outcomes.isLoading ? undefined : deliveries,
  };
}
