import { useState } from "react";
import { changeTags, SAVE_OPERATIONS } from "../../api/labels";
import type { ResourceKind } from "../../api/lists";
import { useCan } from "../../app/session";
import type { TagChange } from "../../format/tags";
import { bulkText as text } from "../../text/bulk";
import { labelText } from "../../text/labels";
import { ActionButton } from "../Action";
import { FormDialog } from "../FormDialog";
import { TagsField } from "../labels/TagsField";
import type { BulkAction } from "./BulkToolbar";
import { attempt, DONE, skipped } from "./outcome";

const NO_CHANGE: TagChange = { add: [], remove: [] };

interface Props {
  kind: ResourceKind;
  /** The number of selected rows. */
  count: number;
  isBusy: boolean;
  onStart: (bulkAction: Pick<BulkAction, "verb" | "run">) => void;
}

/** Adds or removes tags in bulk. */
export function BulkTagButton({ kind, count, isBusy, onStart }: Props) {
  const [change, setChange] = useState<TagChange>();
  const can = useCan()("readTags");
  if (!can) return null;
  const start = ({ add, remove }: TagChange) => {
    setChange(undefined);
    if (add.length + remove.length === 0) return;
    const run = (id: string) =>
      attempt(async () =>
        (await changeTags(kind, id, { add, remove })) ? DONE : skipped(text.reasons.alreadyTagged),
      );
    onStart({ verb: text.verb.tag, run });
  };
  return (
    <>
      <ActionButton
        operation={SAVE_OPERATIONS[kind]}
        size="xs"
        variant="default"
        loading={isBusy}
        onClick={() => setChange(NO_CHANGE)}
      >
        {labelText.tags}
      </ActionButton>
      {change && (
        <FormDialog
          title={text.tagsTitle(count, kind)}
          submit={text.verb.tag.label}
          pending={false}
          onSubmit={() => start(change)}
          onClose={() => setChange(undefined)}
        >
          <TagsField
            kind={kind}
            label={labelText.bulk.add}
            value={change.add}
            onChange={(add) => setChange({ ...change, add })}
            autoFocus
          />
          <TagsField
            kind={kind}
            label={labelText.bulk.remove}
            value={change.remove}
            onChange={(remove) => setChange({ ...change, remove })}
          />
        </FormDialog>
      )}
    </>
  );
}
