import { Group, Text } from "@mantine/core";
import { text } from "../text/en";

/** The logo and product name. */
export function Brand() {
  return (
    <Group gap={8} wrap="nowrap">
      <svg viewBox="0 0 32 32" width={24} height={24} aria-hidden>
        <rect width="32" height="32" rx="7" fill="#364fc7" />
        <path d="M8 8v16M24 8v16M8 16h16" stroke="#fff" strokeWidth={3.4} strokeLinecap="round" />
      </svg>
      <Text fw={700} size="lg">
        {text.product}
      </Text>
    </Group>
  );
}
