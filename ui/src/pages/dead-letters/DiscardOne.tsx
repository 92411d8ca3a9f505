import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { discardDeadLetter, type DeadLetter } from "../../api/deadLetters";
import { ActionButton } from "../../components/Action";
import { Confirm } from "../../components/Confirm";
import { deadLetterText as strings } from "../../text/deadLetters";

/** Discards one dead letter after confirmation. */
export function DiscardOne({ workflow, deadLetter }: { workflow: string; deadLetter: DeadLetter }) {
  const [isConfirming, setConfirming] = useState(false);
  const client = useQueryClient();
  const discard = useMutation({
    mutationFn: () => discardDeadLetter(workflow, deadLetter),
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
        {strings.actions.discard}
      </ActionButton>
      {isConfirming && (
        <Confirm
          danger
          title={strings.confirmTitle.discard(strings.subject(1), workflow)}
          submit={strings.actions.discard}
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
