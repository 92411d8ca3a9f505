import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { discardLetter, type DeadLetter } from "../../api/deadLetters";
import { ActionButton } from "../../components/Action";
import { Confirm } from "../../components/Confirm";
import { deadLetters as strings } from "../../text/deadLetters";

/** Discards one dead letter after confirmation. */
export function DiscardOne({ workflow, letter }: { workflow: string; letter: DeadLetter }) {
  const [isConfirming, setConfirming] = useState(false);
  const client = useQueryClient();
  const discard = useMutation({
    mutationFn: () => discardLetter(workflow, letter),
    onSuccess: () => setConfirming(false),
    onSettled: () => client.invalidateQueries({ queryKey: ["dead-letters"] }),
  });
  return (
    <>
      <ActionButton
        operation="discardDeadLetters"
        color="red"
        variant="light"
        onClick={() => {
          discard.reset();
          setConfirming(true);
        }}
      >
        {strings.act.discard}
      </ActionButton>
      {isConfirming && (
        <Confirm
          danger
          title={strings.ask.discard(strings.chosen(1), workflow)}
          submit={strings.act.discard}
          pending={discard.isPending}
          error={discard.error}
          onConfirm={() => discard.mutate()}
          onClose={() => setConfirming(false)}
        >
          {strings.discardEffect}
        </Confirm>
      )}
    </>
  );
}
