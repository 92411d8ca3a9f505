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

const NOTHING: TagChange = { add: [], remove: [] };

interface Props {
  kind: ResourceKind;
  /** The number of selected rows. */
  count: number;
  isBusy: boolean;
  onBegin: (bulkAction: Pick<BulkAction, "verb" | "act">) => void;
}

/** Adds or removes tags in bulk. */
export function BulkTagButton({ kind, count, isBusy, onBegin }: Props) {
  const [change, setChange] = useState<TagChange>();
  const can = useCan()("readTags");
  if (!can) return null;
  const begin = ({ add, remove }: TagChange) => {
    setChange(undefined);
    if (add.length + remove.length === 0) return;
    const act = (id: string) =>
      attempt(async () => ((await changeTags(kind, id, { add, remove })) ? DONE : skipped(text.why.tagged)));
    onBegin({ verb: text.verb.tag, act });
  };
  return (
    <>
      <ActionButton
        operation={SAVE_OPERATIONS[kind]}
        size="xs"
        variant="default"
        loading={isBusy}
        onClick={() => setChange(NOTHING)}
      >
        {labelText.tags}
      </ActionButton>
      {change && (
        <FormDialog
          title={text.tagsOf(count, kind)}
          submit={text.verb.tag.do}
          pending={false}
          onSubmit={() => begin(change)}
          onClose={() => setChange(undefined)}
        >
          <TagsField
            kind={kind}
            label={labelText.many.add}
            value={change.add}
            onChange={(add) => setChange({ ...change, add })}
            isFirst
          />
          <TagsField
            kind={kind}
            label={labelText.many.remove}
            value={change.remove}
            onChange={(remove) => setChange({ ...change, remove })}
          />
        </FormDialog>
      )}
    </>
  );
}
