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

/** A resource's tags. Each links to the list filtered by that tag, keeping the filters in `within`. */
export const Tags = memo(function Tags({
  kind,
  of,
  within = {},
  most = Infinity,
}: {
  kind: ResourceKind;
  of: object;
  within?: FilterSearch;
  /** Maximum tags shown. */
  most?: number;
}) {
  const can = useCan()("readTags");
  const tags = tagsOf(of);
  if (!can || tags.length === 0) return null;
  return (
    <Group gap={4} role="group" aria-label={text.tags}>
      {tags.slice(0, most).map((tag) => (
        <Chip
          key={tag}
          to={`/${kind}`}
          search={{ ...omit(within, "page"), tag }}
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
      {tags.length > most && (
        <Text size="xs" c="dimmed">
          {text.more(tags.length - most)}
        </Text>
      )}
    </Group>
  );
});
