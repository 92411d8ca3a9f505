import { Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { asProblem, type Problem } from "../../api/problem";
import { deleteWorkflow, workflowQuery, type Workflow } from "../../api/workflows";
import { ConfirmAction } from "../../components/ConfirmAction";
import { text as base } from "../../text/en";
import { workflowText } from "../../text/workflows";

const text = workflowText.delete;

/** The undelivered counts of a delete error; `undefined` for other errors. */
export function undeliveredCounts({ fields }: Problem): { messages: number; dead: number } | undefined {
  if (fields["buffered"] === undefined) return undefined;
  return { messages: Number(fields["buffered"]), dead: Number(fields["dead_letters"]) };
}

/**
 * Deletes a workflow. If it has undelivered messages, the server rejects the first attempt with their counts,
 * and the user must confirm discarding them.
 */
export function DeleteDialog({
  workflow,
  onDone,
  onClose,
}: {
  workflow: Workflow;
  onDone: () => void;
  onClose: () => void;
}) {
  const { id } = workflow;
  const client = useQueryClient();
  const remove = useMutation({
    mutationFn: (discard: boolean) => deleteWorkflow(id, workflow.etag, discard),
    onSuccess: async () => {
      notifications.show({ message: text.done(id) });
      onDone();
      client.removeQueries({ queryKey: workflowQuery(id).queryKey });
      await client.invalidateQueries({ queryKey: ["workflows"] });
    },
  });
  const problem = remove.error ? asProblem(remove.error) : undefined;
  const undelivered = problem && undeliveredCounts(problem);
  return (
    <ConfirmAction
      workflow={id}
      action="delete"
      title={text.title(id)}
      submit={undelivered ? text.discard : base.action.delete}
      danger
      pending={remove.isPending}
      error={undelivered ? undefined : remove.error}
      onConfirm={() => remove.mutate(undelivered !== undefined)}
      onClose={onClose}
    >
      {undelivered && (
        <Text size="sm" fw={600} role="alert">
          {text.undelivered(undelivered.messages, undelivered.dead)}
        </Text>
      )}
    </ConfirmAction>
  );
}
