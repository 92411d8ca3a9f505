import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { resetTwoFactor } from "../../api/twoFactor";
import { Confirm } from "../../components/Confirm";
import { usersText } from "../../text/users";

/** Resets two-factor authentication for a user who has lost their device. */
export function ResetTwoFactorDialog({ username, onClose }: { username: string; onClose: () => void }) {
  const reset = useMutation({
    mutationFn: () => resetTwoFactor(username),
    onSuccess: () => {
      notifications.show({ message: usersText.done.twoFactorReset(username), color: "teal" });
      onClose();
    },
  });
  return (
    <Confirm
      danger
      title={usersText.resetTwoFactorTitle(username)}
      submit={usersText.resetTwoFactor}
      pending={reset.isPending}
      error={reset.error}
      onConfirm={() => reset.mutate()}
      onClose={onClose}
    >
      {usersText.resetTwoFactorHint}
    </Confirm>
  );
}
