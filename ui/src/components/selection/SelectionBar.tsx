import { Button, Checkbox, Group, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { selectionText as strings } from "../../text/selection";
import type { Column } from "../StackTable";
import { NONE, toggled, type SelectedIds } from "./selectedIds";

interface Props {
  selected: SelectedIds;
  /** The IDs of the selectable rows on this page. */
  pageIds: readonly string[];
  onSelect: (selected: SelectedIds) => void;
  /** Additional selection controls. */
  more?: ReactNode;
  /** Actions on the selection. */
  children: ReactNode;
}

/** The bar above a list: selects the page, and shows the total and visible selection counts. */
export function SelectionBar({ selected, pageIds, onSelect, more, children }: Props) {
  const onPage = pageIds.filter((name) => selected.has(name)).length;
  const isPageSelected = pageIds.length > 0 && onPage === pageIds.length;
  return (
    <Group gap="xs" mih={34}>
      <Checkbox
        size="md"
        styles={{ label: { fontSize: "var(--mantine-font-size-sm)" } }}
        label={strings.selectPage(pageIds.length)}
        checked={isPageSelected}
        indeterminate={onPage > 0 && !isPageSelected}
        onChange={() => onSelect(toggled(selected, pageIds, !isPageSelected))}
      />
      {selected.size > 0 && (
        <>
          <Text size="sm" role="status">
            {strings.selected(selected.size, onPage)}
          </Text>
          <Button variant="subtle" size="compact-sm" onClick={() => onSelect(NONE)}>
            {strings.clear}
          </Button>
        </>
      )}
      {more}
      <Group gap="xs" ml="auto">
        {children}
      </Group>
    </Group>
  );
}

/** The checkbox column. */
export function checkboxColumn<T>({
  idOf,
  selected,
  onSelect,
  isDisabled,
}: {
  idOf: (row: T) => string;
  selected: SelectedIds;
  onSelect: (selected: SelectedIds) => void;
  /** Whether a row cannot be selected. */
  isDisabled?: (row: T) => boolean;
}): Column<T> {
  return {
    key: "select",
    label: strings.column,
    hideHeader: true,
    width: 44,
    cell: (row) => (
      <Checkbox
        aria-label={strings.selectRow(idOf(row))}
        checked={selected.has(idOf(row))}
        disabled={isDisabled?.(row) ?? false}
        onChange={(event) => onSelect(toggled(selected, [idOf(row)], event.currentTarget.checked))}
        size="md"
      />
    ),
  };
}
