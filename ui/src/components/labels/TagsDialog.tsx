import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { changeTags } from "../../api/labels";
import type { ResourceKind } from "../../api/lists";
import { changeOf, tagsOf } from "../../format/tags";
import { text as base } from "../../text/en";
import { labelText as text } from "../../text/labels";
import { ErrorAlert } from "../ErrorAlert";
import { FormDialog } from "../FormDialog";
import { TagsField } from "./TagsField";

interface Props {
  kind: ResourceKind;
  id: string;
  document: object;
  onClose: () => void;
}

/** Edits one resource's tags. */
export function TagsDialog({ kind, id, document, onClose }: Props) {
  // Only the user's own changes are sent, so that concurrent changes are preserved.
  const [before] = useState(() => tagsOf(document));
  const [tags, setTags] = useState(before);
  const client = useQueryClient();
  const save = useMutation({
    mutationFn: () => changeTags(kind, id, changeOf(before, tags)),
    onSuccess: async () => {
      for (const key of [kind, "workflow", "tags"]) await client.invalidateQueries({ queryKey: [key] });
      onClose();
    },
  });
  return (
    <FormDialog
      title={text.title(id)}
      submit={base.action.save}
      pending={save.isPending}
      onSubmit={() => save.mutate()}
      onClose={onClose}
    >
      <TagsField kind={kind} label={text.tags} value={tags} onChange={setTags} autoFocus />
      {save.error && <ErrorAlert error={save.error} />}
    </FormDialog>
  );
}
