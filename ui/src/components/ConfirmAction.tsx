import { Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ComponentProps, ReactNode } from "react";
import { actionPreviewQuery, type PreviewedAction } from "../api/previews";
import { Confirm } from "./Confirm";
import { Loaded } from "./Loaded";
import { ServerMessage } from "./ServerMessage";

interface Props extends Omit<ComponentProps<typeof Confirm>, "children"> {
  workflow: string;
  action: PreviewedAction;
  /** The sinks that the action concerns, if not all. */
  sinks?: readonly string[];
  children?: ReactNode;
}

/** Confirms an action on a workflow with the server's account of what it will do. */
export function ConfirmAction({ workflow, action, sinks, children, danger, blocked, ...dialog }: Props) {
  const preview = useQuery(actionPreviewQuery(workflow, action));
  const effects = (preview.data?.effects ?? []).filter(
    ({ sink }) => sink == null || !sinks || sinks.includes(sink),
  );

  return (
    <Confirm
      {...dialog}
      danger={danger ?? effects.some(({ destructive }) => destructive)}
      blocked={blocked === true || !preview.data || preview.data.refusal != null}
    >
      {children}
      <Loaded query={preview}>
        {({ refusal }) => (
          <Stack gap="xs" data-testid="effects">
            {refusal != null && (
              <Text size="sm" fw={600} role="alert">
                <ServerMessage>{refusal}</ServerMessage>
              </Text>
            )}
            {effects.map(({ message, destructive }) => (
              <Text key={message} size="sm" fw={destructive ? 600 : 400}>
                <ServerMessage>{message}</ServerMessage>
              </Text>
            ))}
          </Stack>
        )}
      </Loaded>
    </Confirm>
  );
}
