import { Button, Group, Modal, Stack } from "@mantine/core";
import type { ReactNode } from "react";
import { text } from "../text/en";

/** A dialog with a form. */
export function FormDialog({
  title,
  submit,
  pending,
  children,
  onSubmit,
  onClose,
  size = "md",
  noValidate = false,
}: {
  title: string;
  submit: string;
  pending: boolean;
  children: ReactNode;
  onSubmit: () => void;
  onClose: () => void;
  size?: string;
  /** Leaves validation to the server, for forms with required fields in optional groups. */
  noValidate?: boolean;
}) {
  return (
    <Modal
      opened
      onClose={onClose}
      title={title}
      size={size}
      // Clicking outside must not discard the input.
      closeOnClickOutside={false}
      closeButtonProps={{ "aria-label": text.action.close }}
    >
      <form
        noValidate={noValidate}
        onSubmit={(event) => {
          event.preventDefault();
          // React passes events through portals, so a form behind the dialog would be submitted too.
          event.stopPropagation();
          onSubmit();
        }}
      >
        <Stack gap="sm">
          {children}
          <Group justify="flex-end">
            <Button variant="default" onClick={onClose}>
              {text.action.cancel}
            </Button>
            <Button type="submit" loading={pending}>
              {submit}
            </Button>
          </Group>
        </Stack>
      </form>
    </Modal>
  );
}
