import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { removeSetting, settingsQuery, type Setting } from "../../api/settings";
import { Confirm } from "../../components/Confirm";
import { settingsText } from "../../text/settings";

/** Resets a setting to its default. */
export function RemoveSetting({ setting, onClose }: { setting: Setting; onClose: () => void }) {
  const client = useQueryClient();
  const { name, etag } = setting;
  const strings = settingsText.remove;
  const refetch = () => client.invalidateQueries({ queryKey: settingsQuery.queryKey });
  const remove = useMutation({
    mutationFn: () => removeSetting(name, etag),
    onSuccess: async () => {
      await refetch();
      notifications.show({ message: settingsText.done.removed(name), color: "teal" });
      onClose();
    },
    onError: refetch,
  });
  return (
    <Confirm
      danger
      title={strings.title(name)}
      submit={strings.submit}
      pending={remove.isPending}
      error={remove.error}
      onConfirm={() => remove.mutate()}
      onClose={onClose}
    >
      {strings.hint}
    </Confirm>
  );
}
