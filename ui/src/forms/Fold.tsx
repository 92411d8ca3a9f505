import { Box, Button, Stack } from "@mantine/core";
import { IconChevronDown, IconChevronRight } from "@tabler/icons-react";
import { useState, type ReactNode } from "react";

/** A collapsed part of a form. It opens when `reveal` becomes true, and stays open while the user edits. */
export function Fold({
  label,
  reveal = false,
  pointers = [],
  children,
}: {
  label: string;
  reveal?: boolean;
  /** The pointers of its fields, by which `focusField` finds them while it is closed. */
  pointers?: readonly string[];
  children: ReactNode;
}) {
  const [isOpen, setOpen] = useState(reveal);
  const [wasRevealed, setRevealed] = useState(reveal);
  if (reveal !== wasRevealed) {
    setRevealed(reveal);
    if (reveal) setOpen(true);
  }

  const Chevron = isOpen ? IconChevronDown : IconChevronRight;
  return (
    <Box data-fold={pointers.join(" ")}>
      <Button
        size="compact-sm"
        variant="subtle"
        ps={2}
        leftSection={<Chevron size={14} aria-hidden />}
        aria-expanded={isOpen}
        onClick={() => setOpen(!isOpen)}
      >
        {label}
      </Button>
      {isOpen && (
        <Stack gap="sm" mt="xs">
          {children}
        </Stack>
      )}
    </Box>
  );
}
