import type { Action } from "../../api/deadLetters";
import { ActionButton } from "../../components/Action";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { SelectionBar } from "../../components/selection/SelectionBar";
import { deadLetterText as strings } from "../../text/deadLetters";

interface Props {
  selected: SelectedIds;
  /** The IDs of the actionable rows on this page. */
  pageIds: readonly string[];
  /** The number of matches across all pages. */
  openTotal: number | undefined;
  onSelect: (selected: SelectedIds) => void;
  onAction: (action: Action) => void;
}

/** Bulk action buttons. Their labels say whether they apply to the selection or to all matches. */
export function ActionBar({ selected, pageIds, openTotal, onSelect, onAction }: Props) {
  const number = selected.size === 0 ? openTotal : selected.size;
  const label = (action: Action) => strings.bulkLabel(action, number, selected.size === 0);
  if (openTotal === 0) return null;
  return (
    <SelectionBar selected={selected} pageIds={pageIds} onSelect={onSelect}>
      <ActionButton operation="beginJob" size="xs" onClick={() => onAction("replay")}>
        {label("replay")}
      </ActionButton>
      <ActionButton
        operation="beginJob"
        size="xs"
        color="red"
        variant="light"
        onClick={() => onAction("discard")}
      >
        {label("discard")}
      </ActionButton>
    </SelectionBar>
  );
}
