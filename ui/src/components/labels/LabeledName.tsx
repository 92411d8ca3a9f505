import { Group } from "@mantine/core";
import type { ReactNode } from "react";
import type { ResourceKind } from "../../api/lists";
import type { FilterSearch } from "../../forms/list-search";
import { Star } from "./Star";
import { Tags } from "./Tags";

/** Maximum tags shown per row. */
const MAX_TAGS = 4;

interface Props {
  kind: ResourceKind;
  row: { readonly id: string };
  /** The active filters. */
  filters: FilterSearch;
  children: ReactNode;
}

/** A row's name, between its star and its tags. Tags stay inline if they fit, to keep rows compact. */
export function LabeledName({ kind, row, filters, children }: Props) {
  return (
    <Group gap={4} wrap="nowrap" align="flex-start">
      <Star kind={kind} id={row.id} />
      <Group gap="2px 12px" miw={0}>
        {children}
        <Tags kind={kind} resource={row} filters={filters} limit={MAX_TAGS} />
      </Group>
    </Group>
  );
}
