import { ActionIcon, Badge, CopyButton, Text, Tooltip } from "@mantine/core";
import { IconCheck, IconCopy } from "@tabler/icons-react";
import { useVirtualizer } from "@tanstack/react-virtual";
import { memo, useEffect, useRef } from "react";
import type { LogLevel, LogLine } from "../../api/logs";
import { useZone } from "../../app/clock";
import { useNameOf, type NameOf } from "../../app/names";
import { absolute } from "../../format/time";
import { LinkAnchor } from "../../components/LinkAnchor";
import { logs as strings } from "../../text/logs";
import { text } from "../../text/en";
import "./logs.css";

/** Within this many pixels of the bottom counts as scrolled to the end. */
const END_PX = 24;

const STYLES: Readonly<Record<LogLevel, { color: string; shape: string }>> = {
  error: { color: "red", shape: "✕" },
  warn: { color: "yellow", shape: "▲" },
  info: { color: "blue", shape: "●" },
  debug: { color: "gray", shape: "·" },
};

interface Props {
  lines: readonly LogLine[];
  isFollowing: boolean;
  pause: () => void;
  resume: () => void;
}

/** A scrollable log view. It follows new lines while at the bottom, and pauses when scrolled up. */
export function LogLines({ lines, isFollowing, pause, resume }: Props) {
  const nameOf = useNameOf();
  const containerRef = useRef<HTMLDivElement>(null);
  // eslint-disable-next-line react-hooks/incompatible-library -- The compiler is not used.
  const rows = useVirtualizer({
    count: lines.length,
    getScrollElement: () => containerRef.current,
    estimateSize: () => 30,
    overscan: 20,
    getItemKey: (index) => lines[index]?.sequence ?? index,
  });
  const height = rows.getTotalSize();
  useEffect(() => {
    if (isFollowing && containerRef.current)
      containerRef.current.scrollTop = containerRef.current.scrollHeight;
  }, [isFollowing, height, lines]);
  const top = useRef(0);
  const onScroll = () => {
    const element = containerRef.current;
    if (!element) return;
    const wentUp = element.scrollTop < top.current - 1;
    top.current = element.scrollTop;
    const isAtEnd = element.scrollHeight - element.scrollTop - element.clientHeight < END_PX;
    if (isFollowing && wentUp && !isAtEnd) pause();
    if (!isFollowing && isAtEnd && !wentUp) resume();
  };
  return (
    <div
      ref={containerRef}
      className="log"
      role="log"
      aria-live="off"
      aria-label={strings.title}
      tabIndex={0}
      onScroll={onScroll}
    >
      <div style={{ height, position: "relative" }}>
        {rows.getVirtualItems().map((item) => {
          const line = lines[item.index];
          return (
            line && (
              <div
                key={item.key}
                ref={rows.measureElement}
                data-index={item.index}
                data-sequence={line.sequence}
                className="log-row"
                style={{ transform: `translateY(${item.start}px)` }}
              >
                <Line line={line} nameOf={nameOf} />
              </div>
            )
          );
        })}
      </div>
    </div>
  );
}

/** The message with names for IDs, and without its workflow field, which is shown separately. */
function messageText({ message, workflow }: LogLine, nameOf: NameOf): string {
  const rest = workflow == null ? message : message.replace(` workflow=${workflow}`, "");
  return rest.replaceAll(/ (source|sink)=([\w.@-]+)/g, (field, kind: string, id: string) =>
    nameOf(kind, id) === id ? field : ` ${kind}=“${nameOf(kind, id)}”`,
  );
}

const Line = memo(function Line({ line, nameOf }: { line: LogLine; nameOf: NameOf }) {
  const zone = useZone((state) => state.zone);
  const style = STYLES[line.level];
  const time = absolute(line.at_ms, zone);
  const ms = String(line.at_ms % 1000).padStart(3, "0");
  return (
    <>
      <time className="log-time" dateTime={new Date(line.at_ms).toISOString()} title={time}>
        {time.slice(11, 19)}.{ms}
      </time>
      <Badge
        size="sm"
        variant="outline"
        color={style.color}
        tt="none"
        className="log-level"
        leftSection={<span aria-hidden>{style.shape}</span>}
      >
        {line.level}
      </Badge>
      <span className="log-text">
        {line.workflow != null && (
          <LinkAnchor
            className="log-workflow"
            to="/logs"
            search={(before) => ({ ...before, workflow: line.workflow ?? "" })}
            aria-label={strings.filterByWorkflow(nameOf("workflow", line.workflow))}
          >
            {nameOf("workflow", line.workflow)}
          </LinkAnchor>
        )}
        <Text span size="xs" c="dimmed">
          {line.target}
        </Text>{" "}
        {messageText(line, nameOf)}
      </span>
      <CopyButton value={JSON.stringify(line)}>
        {({ copied, copy }) => (
          <Tooltip label={copied ? text.state.copied : strings.copy}>
            <ActionIcon variant="subtle" color="gray" size={24} onClick={copy} aria-label={strings.copy}>
              {copied ? <IconCheck size={16} aria-hidden /> : <IconCopy size={16} aria-hidden />}
            </ActionIcon>
          </Tooltip>
        )}
      </CopyButton>
    </>
  );
});
