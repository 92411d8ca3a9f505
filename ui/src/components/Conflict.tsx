import { Alert, Button, Group, Stack, Table, Text } from "@mantine/core";
import { IconGitMerge } from "@tabler/icons-react";
import type { ReactNode } from "react";
import { conflictText as text } from "../text/conflict";
import type { Change } from "./changes";

/** Shows a concurrent change and asks how to resolve it. Nothing is resolved automatically. */
export function Conflict({
  children,
  pending,
  onMerge,
  onKeepMine,
  onUseTheirs,
}: {
  /** The other user's changes. */
  children: ReactNode;
  pending: boolean;
  /** Merges both sets of changes. */
  onMerge?: () => void;
  onKeepMine: () => void;
  onUseTheirs: () => void;
}) {
  return (
    <Alert color="yellow" icon={<IconGitMerge />} title={text.title} role="alert" data-testid="conflict">
      <Stack gap="xs">
        <Text size="sm">{text.hint}</Text>
        {children}
        <Group gap="xs">
          {onMerge && (
            <Button size="xs" onClick={onMerge}>
              {text.merge}
            </Button>
          )}
          <Button size="xs" variant="default" onClick={onUseTheirs}>
            {text.useTheirs}
          </Button>
          <Button size="xs" variant="default" loading={pending} onClick={onKeepMine}>
            {text.keepMine}
          </Button>
        </Group>
      </Stack>
    </Alert>
  );
}

/** The values that another user changed. */
export function ChangedValues({ changes }: { changes: readonly Change[] }) {
  if (changes.length === 0) return <Text size="sm">{text.none}</Text>;
  return (
    <Table withRowBorders={false} layout="fixed" style={{ overflowWrap: "anywhere" }}>
      <Table.Thead>
        <Table.Tr>
          <Table.Th>{text.columns.field}</Table.Th>
          <Table.Th>{text.columns.before}</Table.Th>
          <Table.Th>{text.columns.current}</Table.Th>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {changes.map(({ field, before, after }) => (
          <Table.Tr key={field}>
            <Table.Td>{field}</Table.Td>
            <Table.Td>{before || "–"}</Table.Td>
            <Table.Td>{after || "–"}</Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  );
}
