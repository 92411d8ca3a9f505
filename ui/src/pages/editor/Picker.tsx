import { Combobox, Popover, Text, TextInput, useCombobox } from "@mantine/core";
import { useWindowEvent } from "@mantine/hooks";
import { useEffect, useRef, useState } from "react";
import { KindIcon } from "../../canvas/KindIcon";
import { searchGroups, withCommonGroup, type PaletteItem } from "../../editor/kinds";
import { editorText, kindText } from "../../text/editor";
import { groupText } from "../../text/palette";

const text = editorText.add;

/** An existing step that an edge can connect to. */
export interface Target {
  readonly id: string;
  readonly type: string;
  readonly description: string;
}

interface Props {
  /** The screen position to anchor to. */
  readonly anchor: DOMRect;
  readonly title: string;
  readonly hint: string | undefined;
  readonly items: readonly PaletteItem[];
  readonly targets: readonly Target[];
  readonly onSelectItem: (item: PaletteItem) => void;
  readonly onSelectTarget: (id: string) => void;
  readonly onClose: () => void;
}

/** A searchable list of the items valid at a position. Enter selects the first. */
export function Picker({ anchor, title, hint, onClose, ...choices }: Props) {
  const containerRef = useRef<HTMLDivElement>(null);
  // Clicking a step selects it as the target. Clicking anywhere else cancels.
  useWindowEvent("pointerdown", ({ target }) => {
    const inside = target instanceof Element && target.closest(".picker, .react-flow__node");
    if (!inside) onClose();
  });
  return (
    <Popover
      opened
      position="bottom-start"
      width={460}
      closeOnClickOutside={false}
      withinPortal
      onClose={onClose}
    >
      <Popover.Target>
        <div
          ref={containerRef}
          style={{
            position: "fixed",
            left: anchor.x,
            top: anchor.y,
            width: anchor.width,
            height: anchor.height,
            pointerEvents: "none",
          }}
        />
      </Popover.Target>
      <Popover.Dropdown className="picker" p="xs" maw="calc(100vw - 16px)" aria-label={title}>
        <Text size="sm" fw={600} mb={6}>
          {title}
        </Text>
        <Choices label={title} onClose={onClose} {...choices} />
        {hint !== undefined && (
          <Text size="xs" c="dimmed" mt={6}>
            {hint}
          </Text>
        )}
      </Popover.Dropdown>
    </Popover>
  );
}

/** The list without its popover. */
export function Choices({
  label,
  items,
  targets,
  onSelectItem,
  onSelectTarget,
  onClose,
}: Omit<Props, "anchor" | "title" | "hint"> & { readonly label: string }) {
  const [inputText, setInputText] = useState("");
  const combobox = useCombobox({ opened: true });
  const { selectFirstOption } = combobox;
  const input = useRef<HTMLInputElement>(null);
  const groups = searchGroups(inputText === "" ? withCommonGroup(items) : items, inputText);
  const matchingTargets = targets.filter(({ id, description }) =>
    `${id} ${description}`.toLowerCase().includes(inputText.toLowerCase()),
  );
  useEffect(() => {
    input.current?.focus({ preventScroll: true });
  }, []);
  useEffect(() => {
    selectFirstOption();
  }, [inputText, items.length, targets.length, selectFirstOption]);
  return (
    <Combobox
      store={combobox}
      onOptionSubmit={(value) => {
        const item = items.find((item) => item.key === value);
        if (item) onSelectItem(item);
        else onSelectTarget(value.slice(1));
      }}
    >
      <Combobox.EventsTarget withExpandedAttribute>
        <TextInput
          ref={input}
          role="combobox"
          aria-label={label}
          placeholder={editorText.tool.search}
          value={inputText}
          onChange={(event) => setInputText(event.currentTarget.value)}
          onKeyDown={(event) => {
            if (event.key !== "Escape") return;
            event.stopPropagation();
            onClose();
          }}
        />
      </Combobox.EventsTarget>
      <Combobox.Options aria-label={label} mah={400} mt={6} style={{ overflowY: "auto" }}>
        {groups.map(({ group, items }) => (
          <Combobox.Group key={group} label={groupText[group]}>
            {items.map(({ key, icon, title, description }) => (
              <Choice key={key} value={key} icon={icon} title={title} description={description} />
            ))}
          </Combobox.Group>
        ))}
        {matchingTargets.length > 0 && (
          <Combobox.Group label={kindText.connect}>
            {matchingTargets.map(({ id, type, description }) => (
              <Choice key={id} value={`→${id}`} icon={type} title={id} description={description} />
            ))}
          </Combobox.Group>
        )}
        {groups.length + matchingTargets.length === 0 && <Combobox.Empty>{text.noResults}</Combobox.Empty>}
      </Combobox.Options>
    </Combobox>
  );
}

function Choice(props: { value: string; icon: string; title: string; description: string }) {
  const { value, icon, title, description } = props;
  return (
    <Combobox.Option value={value} className="picker-option" title={description}>
      <KindIcon type={icon} />
      <span className="picker-title">{title}</span> <span className="picker-sentence">{description}</span>
    </Combobox.Option>
  );
}
