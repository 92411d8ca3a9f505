import type { Action } from "../../api/deadLetters";
import { ActionButton } from "../../components/Action";
import type { SelectedIds } from "../../components/selection/selectedIds";
import { SelectionBar } from "../../components/selection/SelectionBar";
import { deadLetters as strings } from "../../text/deadLetters";

interface Props {
  picked: SelectedIds;
  /** The IDs of the actionable rows on this page. */
  here: readonly string[];
  /** The number of matches across all pages. */
  openTotal: number | undefined;
  pick: (picked: SelectedIds) => void;
  ask: (action: Action) => void;
}

/** Bulk action buttons. Their labels say whether they apply to the selection or to all matches. */
export function ActionBar({ picked, here, openTotal, pick, ask }: Props) {
  const number = picked.size === 0 ? openTotal : picked.size;
  const label = (action: Action) => strings.actOn(action, number, picked.size === 0);
  if (openTotal === 0) return null;
  return (
    <SelectionBar picked={picked} here={here} pick={pick}>
      <ActionButton operation="beginJob" size="xs" onClick={() => ask("replay")}>
        {label("replay")}
      </ActionButton>
      <ActionButton operation="beginJob" size="xs" color="red" variant="light" onClick={() => ask("discard")}>
        {label("discard")}
      </ActionButton>
    </SelectionBar>
  );
}
