import { Badge, Card, Group, Stack, Text } from "@mantine/core";
import { useState } from "react";
import type { Action, Cause } from "../../api/deadLetters";
import { useNameOf } from "../../app/names";
import { count } from "../../format/numbers";
import { ActionButton } from "../../components/Action";
import { LinkAnchor } from "../../components/LinkAnchor";
import { WorkflowLink } from "../../components/WorkflowLink";
import { ServerMessage } from "../../components/ServerMessage";
import { Ago } from "../../components/Time";
import { deadLetterText as strings } from "../../text/deadLetters";
import classes from "./Causes.module.css";
import { LazyBulkActionDialog } from "./LazyBulkActionDialog";
import { byCount, filterOfCause } from "./letters";
import { NONE } from "../../components/selection/selectedIds";

/** First and last occurrences closer than this are shown as one time. */
const SPREAD_MS = 60_000;

interface Props {
  causes: readonly Cause[];
  /** Whether the causes span multiple workflows. */
  showWorkflow?: boolean;
  /** Whether this cause's dead letters are listed below, with their own actions. */
  isSelected?: boolean;
}

/** Dead letter causes with location and count. Each can be opened, replayed or discarded as a group. */
export function Causes({ causes, showWorkflow = false, isSelected = false }: Props) {
  const [pendingAction, setPendingAction] = useState<{ cause: Cause; action: Action }>();
  return (
    <Stack gap="xs" component="section" aria-label={strings.causes}>
      {byCount(causes).map((cause) => (
        <CauseCard
          key={JSON.stringify([cause.workflow, cause.origin, cause.kind, cause.reason])}
          cause={cause}
          showWorkflow={showWorkflow}
          onAction={isSelected ? undefined : (action) => setPendingAction({ cause, action })}
        />
      ))}
      {pendingAction && (
        <LazyBulkActionDialog
          action={pendingAction.action}
          workflow={pendingAction.cause.workflow}
          filter={filterOfCause(pendingAction.cause)}
          selected={NONE}
          count={pendingAction.cause.count}
          onClose={() => setPendingAction(undefined)}
        />
      )}
    </Stack>
  );
}

interface CardProps {
  cause: Cause;
  /** Whether causes from other workflows are also shown. */
  showWorkflow: boolean;
  onAction: ((action: Action) => void) | undefined;
}

function CauseCard({ cause, showWorkflow, onAction }: CardProps) {
  const { workflow, kind, reason, example } = cause;
  return (
    <Card withBorder p="sm" data-cause={reason}>
      <div className={classes["cause"]}>
        <Text className={classes["count"] ?? ""} fw={700} c="var(--mantine-color-red-text)">
          {count(cause.count)}
        </Text>
        <Stack gap={4} className={classes["what"] ?? ""}>
          <LinkAnchor
            to="/dead-letters"
            search={{ workflow, ...filterOfCause(cause) }}
            c="var(--mantine-color-text)"
            fw={500}
            lineClamp={3}
            className={classes["reason"] ?? ""}
          >
            <ServerMessage>{example || strings.noReason}</ServerMessage>
          </LinkAnchor>
          <Group gap="4px 12px" fz="sm">
            <FailureLocation cause={cause} showWorkflow={showWorkflow} />
            {kind !== "" && (
              <Badge variant="default" size="sm" tt="none">
                {kind}
              </Badge>
            )}
            {cause.again > 0 && (
              <Badge
                variant="outline"
                color="red"
                size="sm"
                tt="none"
                leftSection={<span aria-hidden>↻</span>}
              >
                {strings.failedAgainCount(cause.again)}
              </Badge>
            )}
            <Text span size="sm" c="dimmed">
              <Ago ms={cause.last_ms} />
              {cause.last_ms - cause.first_ms > SPREAD_MS && (
                <>
                  , {strings.firstSeen} <Ago ms={cause.first_ms} />
                </>
              )}
            </Text>
          </Group>
        </Stack>
        {onAction && (
          <Group gap="xs" wrap="nowrap">
            <ActionButton
              operation="beginJob"
              size="xs"
              variant="light"
              aria-label={`${strings.actions.replay}: ${example}`}
              onClick={() => onAction("replay")}
            >
              {strings.actions.replay}
            </ActionButton>
            <ActionButton
              operation="beginJob"
              size="xs"
              variant="subtle"
              color="red"
              aria-label={`${strings.actions.discard}: ${example}`}
              onClick={() => onAction("discard")}
            >
              {strings.actions.discard}
            </ActionButton>
          </Group>
        )}
      </div>
    </Card>
  );
}

/** Links to where the failure occurred. */
function FailureLocation({ cause, showWorkflow }: { cause: Cause; showWorkflow: boolean }) {
  const { at, id } = cause.origin;
  const nameOf = useNameOf();
  return (
    <Text span size="sm">
      {at === "sink" ? (
        <>
          {strings.atSink}{" "}
          <LinkAnchor to="/sinks/$id" params={{ id }} inherit underline="always">
            {nameOf(at, id)}
          </LinkAnchor>
        </>
      ) : (
        strings.origin(at, id)
      )}
      {showWorkflow && (
        <>
          {" "}
          {strings.inWorkflow} <WorkflowLink id={cause.workflow} inherit underline="always" />
        </>
      )}
    </Text>
  );
}
