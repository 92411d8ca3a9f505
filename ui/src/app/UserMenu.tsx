import { Group, Popover, Text, UnstyledButton, VisuallyHidden } from "@mantine/core";
import { IconUser } from "@tabler/icons-react";
import { lazy, Suspense, useState } from "react";
import { useMe } from "./session";

const UserDropdown = lazy(async () => ({ default: (await import("./UserDropdown")).UserDropdown }));

/** The current user, with a button for their preferences. */
export function UserMenu() {
  const me = useMe();
  const [isOpen, setOpen] = useState(false);
  const [wasOpened, setWasOpened] = useState(false);
  if (isOpen && !wasOpened) setWasOpened(true);
  return (
    <Popover opened={isOpen} onChange={setOpen} position="bottom-end" width={260} trapFocus returnFocus>
      <Popover.Target>
        <UnstyledButton onClick={() => setOpen(!isOpen)}>
          <Group gap={8} wrap="nowrap">
            <IconUser size={18} aria-hidden />
            <VisuallyHidden hiddenFrom="xs">
              {me.username} {me.role}
            </VisuallyHidden>
            <Text size="sm" visibleFrom="xs">
              {me.username}
            </Text>
            <Text size="xs" c="dimmed" visibleFrom="xs">
              {me.role}
            </Text>
          </Group>
        </UnstyledButton>
      </Popover.Target>
      {wasOpened && (
        <Suspense>
          <UserDropdown onNavigate={() => setOpen(false)} />
        </Suspense>
      )}
    </Popover>
  );
}
