import { Button, Group, Modal, Stack, Text, TextInput } from "@mantine/core";
import { useState, type ReactNode } from "react";
import { confirmText } from "../text/confirm";
import { text } from "../text/en";
import { ErrorAlert } from "./ErrorAlert";

interface Props {
  title: string;
  /** Describes the action: names, counts and consequences. */
  children: ReactNode;
  /** The confirm button's label. */
  submit: string;
  /** Whether the action is destructive. */
  danger?: boolean;
  /** Text that must be typed to confirm data loss. */
  requiredText?: string | undefined;
  /** The action is no longer possible, and the dialog explains why. */
  blocked?: boolean;
  pending?: boolean;
  error?: unknown;
  size?: string;
  onConfirm: () => void;
  onClose: () => void;
}

/** A confirmation dialog. Cancel has initial focus, and Enter cannot bypass the typed confirmation. */
export function Confirm(props: Props) {
  const { title, children, submit, danger, requiredText, blocked, pending, error, size, onConfirm, onClose } =
    props;
  const [confirmation, setConfirmation] = useState("");
  const [isRejected, setRejected] = useState(false);
  const matches = requiredText === undefined || confirmation === requiredText;
  return (
    <Modal
      opened
      onClose={onClose}
      title={title}
      size={size ?? "md"}
      closeButtonProps={{ "aria-label": text.action.close }}
    >
      <form
        onSubmit={(event) => {
          event.preventDefault();
          setRejected(!matches);
          if (matches && !blocked) onConfirm();
        }}
      >
        <Stack gap="sm">
          {typeof children === "string" ? <Text size="sm">{children}</Text> : children}
          {requiredText !== undefined && (
            <TextInput
              label={confirmText.prompt(requiredText)}
              value={confirmation}
              autoComplete="off"
              error={isRejected && !matches ? confirmText.mismatch : undefined}
              onChange={(event) => setConfirmation(event.currentTarget.value)}
            />
          )}
          {error != null && <ErrorAlert error={error} />}
          <Group justify="flex-end" gap="xs">
            <Button variant="default" onClick={onClose} data-autofocus>
              {text.action.cancel}
            </Button>
            <Button
              type="submit"
              disabled={blocked ?? false}
              loading={pending ?? false}
              {...(danger ? { color: "red" } : {})}
            >
              {submit}
            </Button>
          </Group>
        </Stack>
      </form>
    </Modal>
  );
}
