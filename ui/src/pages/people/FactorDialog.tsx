import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { resetFactor } from "../../api/factor";
import { Confirm } from "../../parts/Confirm";
import { peopleText } from "../../text/people";

/** Resets two-factor authentication for a user who has lost their device. */
export function FactorDialog({ who, onClose }: { who: string; onClose: () => void }) {
  const reset = useMutation({
    mutationFn: () => resetFactor(who),
    onSuccess: () => {
      notifications.show({ message: peopleText.done.factor(who), color: "teal" });
      onClose();
    },
  });
  return (
    <Confirm
      danger
      title={peopleText.factorTitle(who)}
      submit={peopleText.factor}
      pending={reset.isPending}
      error={reset.error}
      onConfirm={() => reset.mutate()}
      onClose={onClose}
    >
      {peopleText.factorHint}
    </Confirm>
  );
}
