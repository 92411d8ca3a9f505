import { useState } from "react";
import { changeTags, SAVES } from "../../api/labels";
import type { Kind } from "../../api/lists";
import { useMay } from "../../app/session";
import type { TagChange } from "../../format/tags";
import { bulkText as text } from "../../text/bulk";
import { labelText } from "../../text/labels";
import { ActionButton } from "../Action";
import { FormDialog } from "../FormDialog";
import { TagsField } from "../labels/TagsField";
import type { Deed } from "./Bulk";
import { attempt, DONE, skipped } from "./outcome";

const NOTHING: TagChange = { add: [], remove: [] };

interface Props {
  kind: Kind;
  /** The number of selected rows. */
  count: number;
  isBusy: boolean;
  onBegin: (deed: Pick<Deed, "verb" | "act">) => void;
}

/** Adds or removes tags in bulk. */
export function TagMany({ kind, count, isBusy, onBegin }: Props) {
  const [change, setChange] = useState<TagChange>();
  const may = useMay()("readTags");
  if (!may) return null;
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
        operation={SAVES[kind]}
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
