import { Group } from "@mantine/core";
import { lazy, Suspense, useState } from "react";
import { SAVE_OPERATIONS } from "../../api/labels";
import type { ResourceKind } from "../../api/lists";
import { useCan } from "../../app/session";
import { labelText as text } from "../../text/labels";
import { ActionButton } from "../Action";
import { Star } from "./Star";
import { Tags } from "./Tags";

const TagsDialog = lazy(() => import("./TagsDialog").then((module) => ({ default: module.TagsDialog })));

interface Props {
  kind: ResourceKind;
  id: string;
  document: object;
}

/** The favorite toggle and editable tags on a detail page. */
export function Labels({ kind, id, document }: Props) {
  const [isOpen, setOpen] = useState(false);
  if (!useCan()("readTags")) return null;
  return (
    <Group gap="xs">
      <Star kind={kind} id={id} />
      <Tags kind={kind} resource={document} />
      <ActionButton
        operation={SAVE_OPERATIONS[kind]}
        variant="subtle"
        size="compact-sm"
        onClick={() => setOpen(true)}
      >
        {text.edit}
      </ActionButton>
      <Suspense>
        {isOpen && <TagsDialog kind={kind} id={id} document={document} onClose={() => setOpen(false)} />}
      </Suspense>
    </Group>
  );
}
