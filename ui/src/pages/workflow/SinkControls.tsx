import { ActionIcon, Menu } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconDots } from "@tabler/icons-react";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { SINK_CONTROLS, controlSink, skipBacklog, type SinkControl } from "../../api/sinkControls";
import { asProblem } from "../../api/problem";
import { ActionItem, DANGER } from "../../components/Action";
import { Confirm } from "../../components/Confirm";
import type { Status } from "../../status/states";
import { sinkControlsText as text } from "../../text/sinkControls";

interface Props {
  readonly workflow: string;
  readonly sink: Status["sinks"][number];
  readonly name: string;
  /** The sequence number of the next message. */
  readonly next: number | null | undefined;
}

/** Sink controls: pause, resume, retry and skip. */
export function SinkControls({ workflow, sink, name, next }: Props) {
  const [asked, setAsked] = useState<{ until: number; waiting: number }>();
  const act = useMutation({
    mutationFn: (hand: SinkControl) => controlSink(hand, workflow, sink.id),
    onSuccess: (_, hand) => notifications.show({ message: text.done[hand](name) }),
    onError: (error) => notifications.show({ color: "red", message: asProblem(error).message }),
  });
  const pass = useMutation({
    mutationFn: (until: number) => skipBacklog(workflow, sink.id, until),
    onSuccess: () => {
      setAsked(undefined);
      notifications.show({ message: text.skipDone(name) });
    },
  });
  const item = (hand: SinkControl) => (
    <ActionItem operation={SINK_CONTROLS[hand]} onClick={() => act.mutate(hand)}>
      {text[hand]}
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
              onClick={() => setAsked({ until: next, waiting: sink.backlog })}
            >
              {text.skip}
            </ActionItem>
          )}
        </Menu.Dropdown>
      </Menu>
      {asked && (
        <Confirm
          title={text.skipTitle(name, asked.waiting)}
          submit={text.submit}
          danger
          typed={sink.id}
          pending={pass.isPending}
          error={pass.error}
          onConfirm={() => pass.mutate(asked.until)}
          onClose={() => setAsked(undefined)}
        >
          {text.skipText(name)}
        </Confirm>
      )}
    </>
  );
}
