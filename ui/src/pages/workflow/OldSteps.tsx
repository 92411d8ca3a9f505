import { Group, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { applyToBacklog } from "../../api/previews";
import { ActionButton } from "../../components/Action";
import { ConfirmAction } from "../../components/ConfirmAction";
import { liveText } from "../../text/live";

const text = liveText.oldSteps;

/** Says how many messages keep the steps of an earlier version, and offers the current ones. */
export function OldSteps({ workflow, messages }: { workflow: string; messages: number }) {
  const client = useQueryClient();
  const [isOpen, setOpen] = useState(false);
  const apply = useMutation({
    mutationFn: () => applyToBacklog(workflow),
    onSuccess: () => {
      setOpen(false);
      notifications.show({ message: text.done });
      return client.invalidateQueries({ queryKey: ["workflow", workflow] });
    },
  });

  return (
    <Group gap="sm">
      <Text size="sm">{text.count(messages)}</Text>
      <ActionButton
        operation="applyToBacklog"
        size="compact-xs"
        variant="default"
        onClick={() => setOpen(true)}
      >
        {text.apply}
      </ActionButton>
      {isOpen && (
        <ConfirmAction
          workflow={workflow}
          action="apply_to_backlog"
          title={text.title}
          submit={text.apply}
          pending={apply.isPending}
          error={apply.error}
          onConfirm={() => apply.mutate()}
          onClose={() => setOpen(false)}
        />
      )}
    </Group>
  );
}
