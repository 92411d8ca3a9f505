import { Button, Checkbox, Group, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { selectionText as strings } from "../../text/selection";
import type { Column } from "../StackTable";
import { NONE, toggled, type SelectedIds } from "./selectedIds";

interface Props {
  picked: SelectedIds;
  /** The IDs of the selectable rows on this page. */
  here: readonly string[];
  pick: (picked: SelectedIds) => void;
  /** Additional selection controls. */
  more?: ReactNode;
  /** Actions on the selection. */
  children: ReactNode;
}

/** The bar above a list: selects the page, and shows the total and visible selection counts. */
export function SelectionBar({ picked, here, pick, more, children }: Props) {
  const onPage = here.filter((name) => picked.has(name)).length;
  const whole = here.length > 0 && onPage === here.length;
  return (
    <Group gap="xs" mih={34}>
      <Checkbox
        size="md"
        styles={{ label: { fontSize: "var(--mantine-font-size-sm)" } }}
        label={strings.here(here.length)}
        checked={whole}
        indeterminate={onPage > 0 && !whole}
        onChange={() => pick(toggled(picked, here, !whole))}
      />
      {picked.size > 0 && (
        <>
          <Text size="sm" role="status">
            {strings.selected(picked.size, onPage)}
          </Text>
          <Button variant="subtle" size="compact-sm" onClick={() => pick(NONE)}>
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
  nameOf,
  picked,
  pick,
  isFixed,
}: {
  nameOf: (row: T) => string;
  picked: SelectedIds;
  pick: (picked: SelectedIds) => void;
  /** Whether a row cannot be selected. */
  isFixed?: (row: T) => boolean;
}): Column<T> {
  return {
    key: "select",
    label: strings.column,
    quiet: true,
    width: 44,
    cell: (row) => (
      <Checkbox
        aria-label={strings.one(nameOf(row))}
        checked={picked.has(nameOf(row))}
        disabled={isFixed?.(row) ?? false}
        onChange={(event) => pick(toggled(picked, [nameOf(row)], event.currentTarget.checked))}
        size="md"
      />
    ),
  };
}
