import { Group } from "@mantine/core";
import type { ReactNode } from "react";
import type { Kind } from "../../api/lists";
import type { NarrowSearch } from "../../forms/list-search";
import { Star } from "./Star";
import { Tags } from "./Tags";

/** Maximum tags shown per row. */
const MOST = 4;

interface Props {
  kind: Kind;
  row: { readonly id: string };
  /** The active filters. */
  within: NarrowSearch;
  children: ReactNode;
}

/** A row's name, between its star and its tags. Tags stay inline if they fit, to keep rows compact. */
export function Labelled({ kind, row, within, children }: Props) {
  return (
    <Group gap={4} wrap="nowrap" align="flex-start">
      <Star kind={kind} id={row.id} />
      <Group gap="2px 12px" miw={0}>
        {children}
        <Tags kind={kind} of={row} within={within} most={MOST} />
      </Group>
    </Group>
  );
}
