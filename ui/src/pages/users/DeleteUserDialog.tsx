import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { userQuery, deleteUser, tokensQuery } from "../../api/users";
import { Confirm } from "../../components/Confirm";
import { usersText } from "../../text/users";

/** Deletes a user after confirmation. */
export function DeleteUserDialog({ username, onClose }: { username: string; onClose: () => void }) {
  const client = useQueryClient();
  const userResult = useQuery(userQuery(username));
  const tokens = useQuery(tokensQuery);
  const remove = useMutation({
    mutationFn: async () => {
      const { etag } = userResult.data ?? (await client.query(userQuery(username)));
      await deleteUser(username, etag);
    },
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: ["users"] });
      await client.invalidateQueries({ queryKey: tokensQuery.queryKey });
      notifications.show({ message: usersText.done.removed(username), color: "teal" });
      onClose();
    },
    onError: () => void userResult.refetch(),
  });
  const tokenCount = tokens.data?.data.filter((token) => token.user === username).length;
  return (
    <Confirm
      danger
      title={usersText.removeTitle(username)}
      submit={usersText.remove}
      pending={remove.isPending}
      error={remove.error ?? userResult.error}
      onConfirm={() => remove.mutate()}
      onClose={onClose}
    >
      {usersText.removeHint(usersText.tokens(tokenCount))}
    </Confirm>
  );
}
