import { Badge, Group, Text, type BadgeProps } from "@mantine/core";
import { createLink } from "@tanstack/react-router";
import { memo, type AnchorHTMLAttributes, type Ref } from "react";
import type { ResourceKind } from "../../api/lists";
import { useCan } from "../../app/session";
import type { FilterSearch } from "../../forms/list-search";
import { omit } from "../../format/omit";
import { tagsOf } from "../../format/tags";
import { labelText as text } from "../../text/labels";

type Props = BadgeProps &
  Omit<AnchorHTMLAttributes<HTMLAnchorElement>, keyof BadgeProps> & { ref?: Ref<HTMLAnchorElement> };

const Chip = createLink((props: Props) => <Badge component="a" {...props} />);

/** A resource's tags. Each links to the list filtered by that tag, keeping the current `filters`. */
export const Tags = memo(function Tags({
  kind,
  resource,
  filters = {},
  limit = Infinity,
}: {
  kind: ResourceKind;
  resource: object;
  filters?: FilterSearch;
  /** Maximum tags shown. */
  limit?: number;
}) {
  const can = useCan()("readTags");
  const tags = tagsOf(resource);
  if (!can || tags.length === 0) return null;
  return (
    <Group gap={4} role="group" aria-label={text.tags}>
      {tags.slice(0, limit).map((tag) => (
        <Chip
          key={tag}
          to={`/${kind}`}
          search={{ ...omit(filters, "page"), tag }}
          variant="default"
          h={24}
          fz="xs"
          fw={500}
          tt="none"
          maw="100%"
          style={{ cursor: "pointer" }}
        >
          {tag}
        </Chip>
      ))}
      {tags.length > limit && (
        <Text size="xs" c="dimmed">
          {text.more(tags.length - limit)}
        </Text>
      )}
    </Group>
  );
});
