import { Button, Text, UnstyledButton } from "@mantine/core";
import { IconChevronDown } from "@tabler/icons-react";
import { useState } from "react";
import type { HistoryEvent, TimelineResponse } from "../api/history";
import { useNowSelector, useZone } from "../app/clock";
import { useNameOf, type NameOf } from "../app/names";
import { count } from "../format/numbers";
import { absolute, shortTime } from "../format/time";
import { LinkAnchor } from "../components/LinkAnchor";
import { ServerMessage } from "../components/ServerMessage";
import { describeEvent, historyText, EVENT_STYLES, describeEnd } from "../text/history";
import classes from "./Timeline.module.css";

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
  const nameOf = useNameOf();
  const shown = showAll ? events : events.slice(0, MAX_SHOWN);
  const hidden = events.length - shown.length;
  const unresponsive = nodes.filter(({ answered }) => !answered).map(({ node }) => node);
  return (
    <>
      {events.length === 0 && <Text c="dimmed">{text.none}</Text>}
      <ol className={classes["events"]} aria-label={text.title} data-testid="timeline">
        {shown.map((event) => (
          <Entry
            key={`${event.at_ms} ${event.kind} ${event.workflow ?? ""} ${event.part ?? ""} ${event.node ?? ""}`}
            event={event}
            nameOf={nameOf}
            onPick={onPick}
          />
        ))}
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

/** An event on one line, which expands to its full text. Ongoing events show their duration so far. */
function Entry({
  event,
  nameOf,
  onPick,
}: {
  event: HistoryEvent;
  nameOf: NameOf;
  onPick: (ms: number) => void;
}) {
  const [isExpanded, setExpanded] = useState(false);
  const zone = useZone((state) => state.zone);
  const start = useNowSelector((now) => shortTime(event.at_ms, now, zone));
  const end = useNowSelector((now) => describeEnd(event, (ms) => shortTime(ms, now, zone)));
  const description = useNowSelector((now) => describeEvent(event, nameOf, now));
  const time = absolute(event.at_ms, zone);
  const style = EVENT_STYLES[event.kind];
  return (
    <li className={classes["entry"]} data-kind={event.kind}>
      <UnstyledButton
        className={classes["time"]}
        c="dimmed"
        title={time}
        aria-label={text.inspect(time)}
        onClick={() => onPick(event.at_ms)}
      >
        {start}
      </UnstyledButton>
      <span aria-hidden style={{ color: `var(--mantine-color-${style.color}-text)` }}>
        {style.shape}
      </span>
      <details onToggle={(toggle) => setExpanded(toggle.currentTarget.open)}>
        <summary className={classes["summary"]}>
          {" "}
          <span>
            <ServerMessage>{description}</ServerMessage>
          </span>
          <IconChevronDown size={14} aria-hidden />
        </summary>
        {isExpanded && (
          <div className={classes["details"]}>
            <span>{text.startedAt(time)}</span>
            {end && <span data-over>{end}</span>}
            <LinkAnchor
              inherit
              underline="always"
              to="/logs"
              search={{ at: event.at_ms, ...(event.workflow ? { workflow: event.workflow } : {}) }}
            >
              {text.details.logs}
            </LinkAnchor>
          </div>
        )}
      </details>
      <DiffLink event={event} />
    </li>
  );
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
      aria-label={text.diff(version)}
    >
      {text.diffShort}
    </LinkAnchor>
  );
}
