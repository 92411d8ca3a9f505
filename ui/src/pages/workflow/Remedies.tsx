import { Group, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { REMEDY_OPERATIONS, applyRemedy, isKnownRemedy, type OfferedRemedy } from "../../api/remedies";
import { useNameOf } from "../../app/names";
import { ActionButton } from "../../components/Action";
import { ConfirmAction } from "../../components/ConfirmAction";
import type { Status } from "../../status/states";
import { remediesText as text } from "../../text/remedies";

/** Shows what each sink's target has lost, and a button for each action that ends a failure. */
export function Remedies({ workflow, status }: { workflow: string; status: Status }) {
  const nameOf = useNameOf();
  // The dialog outlives its button, because a failed workflow is restarted every few seconds.
  const [chosen, setChosen] = useState<OfferedRemedy>();
  const apply = useMutation({
    mutationFn: (offer: OfferedRemedy) => applyRemedy(workflow, offer),
    onSuccess: () => {
      setChosen(undefined);
      notifications.show({ message: text.done });
    },
  });

  const buttons = (remedies: readonly string[] | undefined, failure: Omit<OfferedRemedy, "remedy">) =>
    remedies?.filter(isKnownRemedy).map((remedy) => (
      <ActionButton
        key={remedy}
        operation={REMEDY_OPERATIONS[remedy]}
        size="compact-xs"
        variant="default"
        onClick={() => setChosen({ remedy, ...failure })}
      >
        {text.button(text.actions[remedy].label)}
      </ActionButton>
    ));
  const sinks = status.sinks.filter((sink) => sink.target_loss != null || sink.remedies?.length);

  return (
    <>
      {status.source?.remedies && <Group gap="sm">{buttons(status.source.remedies, {})}</Group>}
      {sinks.map(({ id, remedies, target_loss: loss, blocking_seq: blockingSeq }) => (
        <Group key={id} gap="sm">
          <Text size="sm" style={{ overflowWrap: "anywhere" }}>
            {text.sink(nameOf("sink", id))}
            {loss && ` ${text.loss(loss.messages)} ${text.lossStates[loss.state]}`}
          </Text>
          {buttons(remedies, { sink: id, lossSinceMs: loss?.since_ms, blockingSeq })}
        </Group>
      ))}
      {chosen && (
        <ConfirmAction
          workflow={workflow}
          action={chosen.remedy}
          {...(chosen.sink !== undefined && { sinks: [chosen.sink] })}
          title={text.actions[chosen.remedy].title}
          submit={text.actions[chosen.remedy].label}
          pending={apply.isPending}
          error={apply.error}
          onConfirm={() => apply.mutate(chosen)}
          onClose={() => {
            setChosen(undefined);
            apply.reset();
          }}
        />
      )}
    </>
  );
}
