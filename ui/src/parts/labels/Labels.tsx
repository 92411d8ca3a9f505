import { Group } from "@mantine/core";
import { lazy, Suspense, useState } from "react";
import { SAVES } from "../../api/labels";
import type { Kind } from "../../api/lists";
import { useMay } from "../../app/session";
import { labelText as text } from "../../text/labels";
import { ActionButton } from "../Action";
import { Star } from "./Star";
import { Tags } from "./Tags";

const TagsDialog = lazy(() => import("./TagsDialog").then((module) => ({ default: module.TagsDialog })));

interface Props {
  kind: Kind;
  id: string;
  document: object;
}

/** The favorite toggle and editable tags on a detail page. */
export function Labels({ kind, id, document }: Props) {
  const [isOpen, setOpen] = useState(false);
  if (!useMay()("readTags")) return null;
  return (
    <Group gap="xs">
      <Star kind={kind} id={id} />
      <Tags kind={kind} of={document} />
      <ActionButton operation={SAVES[kind]} variant="subtle" size="compact-sm" onClick={() => setOpen(true)}>
        {text.edit}
      </ActionButton>
      <Suspense>
        {isOpen && <TagsDialog kind={kind} id={id} document={document} onClose={() => setOpen(false)} />}
      </Suspense>
    </Group>
  );
}
