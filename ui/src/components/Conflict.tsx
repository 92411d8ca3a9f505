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
  onKeep,
  onTake,
}: {
  /** The other user's changes. */
  children: ReactNode;
  pending: boolean;
  /** Merges both sets of changes. */
  onMerge?: () => void;
  onKeep: () => void;
  onTake: () => void;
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
          <Button size="xs" variant="default" onClick={onTake}>
            {text.take}
          </Button>
          <Button size="xs" variant="default" loading={pending} onClick={onKeep}>
            {text.keep}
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
          <Table.Th>{text.columns.what}</Table.Th>
          <Table.Th>{text.columns.was}</Table.Th>
          <Table.Th>{text.columns.is}</Table.Th>
        </Table.Tr>
      </Table.Thead>
      <Table.Tbody>
        {changes.map(({ what, was, is }) => (
          <Table.Tr key={what}>
            <Table.Td>{what}</Table.Td>
            <Table.Td>{was || "–"}</Table.Td>
            <Table.Td>{is || "–"}</Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  );
}
