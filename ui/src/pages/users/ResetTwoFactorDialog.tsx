import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { resetTwoFactor } from "../../api/twoFactor";
import { Confirm } from "../../components/Confirm";
import { usersText } from "../../text/users";

/** Resets two-factor authentication for a user who has lost their device. */
export function ResetTwoFactorDialog({ who, onClose }: { who: string; onClose: () => void }) {
  const reset = useMutation({
    mutationFn: () => resetTwoFactor(who),
    onSuccess: () => {
      notifications.show({ message: usersText.done.factor(who), color: "teal" });
      onClose();
    },
  });
  return (
    <Confirm
      danger
      title={usersText.factorTitle(who)}
      submit={usersText.factor}
      pending={reset.isPending}
      error={reset.error}
      onConfirm={() => reset.mutate()}
      onClose={onClose}
    >
      {usersText.factorHint}
    </Confirm>
  );
}
