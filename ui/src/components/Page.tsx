import { Group, Stack, Text, Title } from "@mantine/core";
import { useEffect, type ReactNode } from "react";
import { text } from "../text/en";

/** The page layout: heading, actions and content. */
export function Page({
  title,
  subtitle = "",
  labels,
  actions,
  children,
}: {
  title: string;
  /** A secondary name. */
  subtitle?: string;
  /** Shown next to the heading. */
  labels?: ReactNode;
  actions?: ReactNode;
  children: ReactNode;
}) {
  useEffect(() => {
    document.title = `${title} · ${text.product}`;
  }, [title]);
  return (
    <Stack gap="md">
      <Group justify="space-between" gap="sm">
        <Group gap="xs" mih={36}>
          <Title order={1} style={{ overflowWrap: "anywhere" }}>
            {title}
          </Title>
          {subtitle !== "" && <Text c="dimmed">{subtitle}</Text>}
          {labels}
        </Group>
        {actions && <Group gap="xs">{actions}</Group>}
      </Group>
      {children}
    </Stack>
  );
}
