import { Checkbox, Stack, Text } from "@mantine/core";
import type { BacklogEffect } from "../api/previews";
import { confirmText } from "../text/confirm";
import { ServerMessage } from "./ServerMessage";

/** Says which steps the backlog gets with a new version, and offers the new ones. */
export function BacklogChoice({
  backlog,
  checked,
  onChange,
}: {
  backlog: BacklogEffect | null | undefined;
  checked: boolean;
  onChange: (checked: boolean) => void;
}) {
  if (!backlog) return null;
  return (
    <Stack gap="xs" data-testid="backlog">
      <Text size="sm" fw={600}>
        <ServerMessage>{backlog.message}</ServerMessage>
      </Text>
      {backlog.can_apply && !backlog.applied && (
        <Checkbox
          label={confirmText.applyToBacklog}
          checked={checked}
          onChange={(event) => onChange(event.currentTarget.checked)}
        />
      )}
    </Stack>
  );
}
