import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { userQuery, deleteUser, tokensQuery } from "../../api/users";
import { Confirm } from "../../components/Confirm";
import { usersText } from "../../text/users";

/** Deletes a user after confirmation. */
export function DeleteUserDialog({ who, onClose }: { who: string; onClose: () => void }) {
  const client = useQueryClient();
  const userResult = useQuery(userQuery(who));
  const tokens = useQuery(tokensQuery);
  const remove = useMutation({
    mutationFn: async () => {
      const { etag } = userResult.data ?? (await client.query(userQuery(who)));
      await deleteUser(who, etag);
    },
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: ["users"] });
      await client.invalidateQueries({ queryKey: tokensQuery.queryKey });
      notifications.show({ message: usersText.done.removed(who), color: "teal" });
      onClose();
    },
    onError: () => void userResult.refetch(),
  });
  const theirs = tokens.data?.data.filter((token) => token.user === who).length;
  return (
    <Confirm
      danger
      title={usersText.removeTitle(who)}
      submit={usersText.remove}
      pending={remove.isPending}
      error={remove.error ?? userResult.error}
      onConfirm={() => remove.mutate()}
      onClose={onClose}
    >
      {usersText.removeHint(usersText.tokens(theirs))}
    </Confirm>
  );
}
