import { ActionIcon, Group, Text, TextInput, Tooltip, UnstyledButton } from "@mantine/core";
import { useHotkeys, useLocalStorage } from "@mantine/hooks";
import {
  IconChevronRight,
  IconLayoutSidebarLeftCollapse,
  IconLayoutSidebarLeftExpand,
  IconSearch,
} from "@tabler/icons-react";
import { memo, useRef, useState } from "react";
import { KindIcon } from "../../canvas/KindIcon";
import { searchGroups, type Group as ItemGroup, type PaletteItem } from "../../editor/kinds";
import { editorText } from "../../text/editor";
import { groupText } from "../../text/palette";

const text = editorText.tool;

/** The data transfer type for dragging a palette item. */
export const DRAG_TYPE = "application/x-hermod-kind";

/** These groups start collapsed, so that every heading fits on a laptop screen. */
const COLLAPSED: readonly ItemGroup[] = ["source", "combine", "control", "sink"];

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
  const groups = searchGroups(items, inputText);
  const isSearching = inputText.trim() !== "";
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
      <div className="palette-groups" key={String(isSearching)}>
        {groups.map(({ group, items }) => (
          <Section
            key={group}
            group={group}
            items={items}
            defaultOpen={isSearching || !COLLAPSED.includes(group)}
            onAdd={onAdd}
          />
        ))}
        {groups.length === 0 && (
          <Text size="sm" c="dimmed" p={6}>
            {editorText.add.noResults}
          </Text>
        )}
      </div>
    </section>
  );
});

interface SectionProps {
  readonly group: ItemGroup;
  readonly items: readonly PaletteItem[];
  readonly defaultOpen: boolean;
  readonly onAdd: (item: PaletteItem) => void;
}

function Section({ group, items, defaultOpen, onAdd }: SectionProps) {
  const [isOpen, setOpen] = useState(defaultOpen);
  return (
    <div>
      <UnstyledButton className="palette-heading" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <IconChevronRight size={14} aria-hidden />
        {groupText[group]}
        <span aria-hidden>{items.length}</span>
      </UnstyledButton>
      {isOpen && items.map((item) => <Item key={item.key} item={item} onAdd={onAdd} />)}
    </div>
  );
}

function Item({ item, onAdd }: { item: PaletteItem; onAdd: (item: PaletteItem) => void }) {
  return (
    <Tooltip label={item.description} position="right" multiline maw={300} openDelay={300}>
      <UnstyledButton
        className="palette-item"
        draggable
        onDragStart={(event) => event.dataTransfer.setData(DRAG_TYPE, item.key)}
        onClick={() => onAdd(item)}
      >
        <KindIcon type={item.icon} />
        {item.title}
      </UnstyledButton>
    </Tooltip>
  );
}
