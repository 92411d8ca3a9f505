import { ActionIcon, Menu } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconDots } from "@tabler/icons-react";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { SINK_CONTROLS, controlSink, skipBacklog, type SinkControl } from "../../api/sinkControls";
import { asProblem } from "../../api/problem";
import { DANGER } from "../../components/Action";
import { ActionItem } from "../../components/ActionItem";
import type { Status } from "../../status/states";
import { sinkControlsText as text } from "../../text/sinkControls";
import { ConfirmAction } from "../../components/ConfirmAction";

interface Props {
  readonly workflow: string;
  readonly sink: Status["sinks"][number];
  readonly name: string;
  /** The sequence number of the next message. */
  readonly next: number | null | undefined;
}

/** Sink controls: pause, resume, retry and skip. */
export function SinkControls({ workflow, sink, name, next }: Props) {
  const [pendingSkip, setPendingSkip] = useState<{ until: number; waiting: number }>();
  const apply = useMutation({
    mutationFn: (control: SinkControl) => controlSink(control, workflow, sink.id),
    onSuccess: (_, control) => notifications.show({ message: text.done[control](name) }),
    onError: (error) => notifications.show({ color: "red", message: asProblem(error).message }),
  });
  const skip = useMutation({
    mutationFn: (until: number) => skipBacklog(workflow, sink.id, until),
    onSuccess: () => {
      setPendingSkip(undefined);
      notifications.show({ message: text.skipDone(name) });
    },
  });
  const item = (control: SinkControl) => (
    <ActionItem operation={SINK_CONTROLS[control]} onClick={() => apply.mutate(control)}>
      {text[control]}
    </ActionItem>
  );
  return (
    <>
      <Menu position="bottom-end">
        <Menu.Target>
          <ActionIcon variant="subtle" color="gray" size={28} aria-label={text.more(name)}>
            <IconDots size={18} />
          </ActionIcon>
        </Menu.Target>
        <Menu.Dropdown>
          {item(sink.paused ? "resume" : "pause")}
          {sink.blocked != null && item("try")}
          {sink.backlog > 0 && next != null && (
            <ActionItem
              operation="skipSink"
              color={DANGER}
              onClick={() => setPendingSkip({ until: next, waiting: sink.backlog })}
            >
              {text.skip}
            </ActionItem>
          )}
        </Menu.Dropdown>
      </Menu>
      {pendingSkip && (
        <ConfirmAction
          workflow={workflow}
          action="skip"
          sinks={[sink.id]}
          title={text.skipTitle(name, pendingSkip.waiting)}
          submit={text.submit}
          danger
          requiredText={sink.id}
          pending={skip.isPending}
          error={skip.error}
          onConfirm={() => skip.mutate(pendingSkip.until)}
          onClose={() => setPendingSkip(undefined)}
        />
      )}
    </>
  );
}
