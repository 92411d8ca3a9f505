import {
  ActionIcon,
  Group,
  ScrollArea,
  Stack,
  Text,
  TextInput,
  Tooltip,
  UnstyledButton,
} from "@mantine/core";
import { useHotkeys, useLocalStorage } from "@mantine/hooks";
import { IconLayoutSidebarLeftCollapse, IconLayoutSidebarLeftExpand, IconSearch } from "@tabler/icons-react";
import { memo, useRef, useState } from "react";
import { KindIcon } from "../../canvas/KindIcon";
import { searchItems, type PaletteItem } from "../../editor/kinds";
import { editorText, kindText } from "../../text/editor";

const text = editorText.tool;

/** The data transfer type for dragging a palette item. */
export const DRAG_TYPE = "application/x-hermod-kind";

/** The step palette. Click to add a step after the selection, or drag to place it anywhere. */
export const Palette = memo(function Palette({
  items,
  onAdd,
}: {
  items: readonly PaletteItem[];
  onAdd: (item: PaletteItem) => void;
}) {
  const [isOpen, setOpen] = useLocalStorage({ key: "hermod-palette", defaultValue: true });
  const [inputText, setInputText] = useState("");
  const search = useRef<HTMLInputElement>(null);
  useHotkeys([
    [
      "/",
      () => {
        setOpen(true);
        // The input may not be mounted yet.
        requestAnimationFrame(() => search.current?.focus());
      },
    ],
  ]);
  if (!isOpen) {
    return (
      <div className="palette-closed">
        <Tooltip label={text.palette} position="right">
          <ActionIcon variant="subtle" color="gray" aria-label={text.palette} onClick={() => setOpen(true)}>
            <IconLayoutSidebarLeftExpand size={18} />
          </ActionIcon>
        </Tooltip>
      </div>
    );
  }
  const shown = searchItems(items, inputText);
  return (
    <section className="palette" aria-label={text.palette}>
      <Group gap={4} wrap="nowrap" p="xs">
        <TextInput
          ref={search}
          size="xs"
          type="search"
          aria-label={text.palette}
          placeholder={`${text.search} (${text.searchKey})`}
          leftSection={<IconSearch size={14} aria-hidden />}
          style={{ flex: 1 }}
          value={inputText}
          onChange={(event) => setInputText(event.currentTarget.value)}
        />
        <ActionIcon variant="subtle" color="gray" aria-label={text.hide} onClick={() => setOpen(false)}>
          <IconLayoutSidebarLeftCollapse size={18} />
        </ActionIcon>
      </Group>
      <ScrollArea style={{ flex: 1 }} viewportProps={{ tabIndex: -1 }}>
        {(["source", "transformation", "sink"] as const).map((group) => {
          const groupItems = shown.filter((item) => item.group === group);
          return groupItems.length === 0 ? null : (
            <Stack key={group} gap={0} px="xs" pb="sm">
              <Text size="xs" fw={600} c="dimmed" pb={4}>
                {kindText.groups[group]}
              </Text>
              {groupItems.map((item) => (
                <Item key={item.key} kind={item} onAdd={onAdd} />
              ))}
            </Stack>
          );
        })}
      </ScrollArea>
    </section>
  );
});

function Item({ kind: item, onAdd }: { kind: PaletteItem; onAdd: (item: PaletteItem) => void }) {
  return (
    <UnstyledButton
      className="palette-item"
      draggable
      onDragStart={(event) => event.dataTransfer.setData(DRAG_TYPE, item.key)}
      onClick={() => onAdd(item)}
    >
      <KindIcon type={item.icon} />
      <span>
        <Text span size="sm" display="block">
          {item.title}
        </Text>
        <Text span size="xs" c="dimmed" display="block">
          {item.description}
        </Text>
      </span>
    </UnstyledButton>
  );
}
