import { Button, Text, UnstyledButton } from "@mantine/core";
import { useState } from "react";
import type { HistoryEvent, TimelineResponse } from "../api/history";
import { useNowSelector, useZone } from "../app/clock";
import { useNameOf, type NameOf } from "../app/names";
import { count } from "../format/numbers";
import { absolute } from "../format/time";
import { LinkAnchor } from "../components/LinkAnchor";
import { ServerMessage } from "../components/ServerMessage";
import { describeEvent, historyText, EVENT_STYLES, describeEnd } from "../text/history";
import classes from "./history.module.css";

const text = historyText;

/** Number of events shown initially. */
const MAX_SHOWN = 12;

/** Events, newest first. Each timestamp opens the details for that time. */
export function Timeline({
  events,
  nodes,
  onPick,
}: {
  events: readonly HistoryEvent[];
  nodes: TimelineResponse["nodes"];
  onPick: (ms: number) => void;
}) {
  const [showAll, setShowAll] = useState(false);
  const zone = useZone((state) => state.zone);
  const nameOf = useNameOf();
  const shown = showAll ? events : events.slice(0, MAX_SHOWN);
  const hidden = events.length - shown.length;
  const today = useNowSelector((now) => absolute(now, zone).slice(0, 10));
  const shortTime = (ms: number) => {
    const time = absolute(ms, zone);
    return time.startsWith(today) ? time.slice(11, 19) : time.slice(5, 16);
  };
  const unresponsive = nodes.filter(({ answered }) => !answered).map(({ node }) => node);
  return (
    <>
      {events.length === 0 && <Text c="dimmed">{text.none}</Text>}
      <ol className={classes["events"]} aria-label={text.title} data-testid="timeline">
        {shown.map((event) => {
          const time = absolute(event.at_ms, zone);
          const style = EVENT_STYLES[event.kind];
          const end = describeEnd(event, shortTime);
          return (
            <li
              key={`${event.at_ms} ${event.kind} ${event.workflow ?? ""} ${event.part ?? ""} ${event.node ?? ""}`}
              className={classes["event"]}
              data-kind={event.kind}
            >
              <UnstyledButton
                fz="sm"
                c="dimmed"
                title={time}
                aria-label={text.inspect(time)}
                onClick={() => onPick(event.at_ms)}
              >
                {shortTime(event.at_ms)}
              </UnstyledButton>
              <span aria-hidden style={{ color: `var(--mantine-color-${style.color}-text)` }}>
                {style.shape}
              </span>
              <span>
                <EventText event={event} nameOf={nameOf} /> <DiffLink event={event} />
                {end && (
                  <span className={classes["over"]} data-over>
                    <span aria-hidden>✓</span> {end}
                  </span>
                )}
              </span>
            </li>
          );
        })}
      </ol>
      {unresponsive.length > 0 && (
        <Text size="sm" c="dimmed">
          {text.unresponsive(unresponsive.join(", "))}
        </Text>
      )}
      {hidden > 0 && (
        <Button variant="subtle" size="xs" style={{ alignSelf: "start" }} onClick={() => setShowAll(true)}>
          {text.more(count(hidden))}
        </Button>
      )}
    </>
  );
}

/** An event's description. Ongoing events show their duration so far. */
function EventText({ event, nameOf }: { event: HistoryEvent; nameOf: NameOf }) {
  return <ServerMessage>{useNowSelector((now) => describeEvent(event, nameOf, now))}</ServerMessage>;
}

function DiffLink({ event: { kind, workflow, version } }: { event: HistoryEvent }) {
  if (kind !== "workflow_published" || !workflow || version == null || version < 2) return null;
  return (
    <LinkAnchor
      to="/workflows/$id"
      params={{ id: workflow }}
      search={{ tab: "versions", from: version - 1, to: version }}
      inherit
      underline="always"
    >
      {text.diff(version)}
    </LinkAnchor>
  );
}
