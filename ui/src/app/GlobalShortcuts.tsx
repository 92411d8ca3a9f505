import { ActionIcon, Button, Group, Kbd } from "@mantine/core";
import { useHotkeys } from "@mantine/hooks";
import { IconKeyboard, IconSearch } from "@tabler/icons-react";
import { lazy, Suspense, useState } from "react";
import { commandText } from "../text/commands";

// Both are loaded lazily to keep the initial bundle small.
const Commands = lazy(() => import("./Commands").then((module) => ({ default: module.Commands })));
const Help = lazy(() => import("./ShortcutsDialog").then((module) => ({ default: module.ShortcutsDialog })));

/** Global keyboard shortcuts, and their toolbar buttons. */
export function GlobalShortcuts() {
  const [isSearchLoaded, setSearchLoaded] = useState(false);
  const [isHelpOpen, setHelpOpen] = useState(false);
  const search = () => {
    setSearchLoaded(true);
    void import("./Commands").then((module) => module.openCommands());
  };
  // Ctrl+K also works inside inputs, where `?` is an ordinary character.
  useHotkeys([["mod+K", search]], []);
  useHotkeys([
    ["shift+?", () => setHelpOpen(true)],
    ["?", () => setHelpOpen(true)],
  ]);
  return (
    <Group gap={4} wrap="nowrap">
      <Button
        variant="default"
        size="xs"
        visibleFrom="sm"
        leftSection={<IconSearch size={16} aria-hidden />}
        rightSection={<Kbd size="xs">{commandText.shortcut}</Kbd>}
        onClick={search}
      >
        {commandText.open}
      </Button>
      <ActionIcon
        variant="subtle"
        color="gray"
        size="lg"
        hiddenFrom="sm"
        aria-label={commandText.open}
        onClick={search}
      >
        <IconSearch size={18} aria-hidden />
      </ActionIcon>
      <ActionIcon
        variant="subtle"
        color="gray"
        size="lg"
        visibleFrom="sm"
        aria-label={commandText.help}
        onClick={() => setHelpOpen(true)}
      >
        <IconKeyboard size={18} aria-hidden />
      </ActionIcon>
      <Suspense fallback={null}>
        {isSearchLoaded && <Commands />}
        {isHelpOpen && <Help onClose={() => setHelpOpen(false)} />}
      </Suspense>
    </Group>
  );
}
