import { Paper, SimpleGrid, Stack, Text, Title } from "@mantine/core";
import { usersText } from "../../text/users";

/** Explains each role's permissions. */
export function Roles() {
  const { title, note, table, columns } = usersText.roles;
  return (
    <Stack gap="xs" component="section" aria-label={title}>
      <Title order={2}>{title}</Title>
      <SimpleGrid cols={{ base: 1, md: 3 }}>
        {table.map(({ role, can, cannot }) => (
          <Paper key={role} withBorder p="md">
            <Stack gap={6}>
              <Title order={3} size="h5">
                {role}
              </Title>
              <Text size="sm">
                <b>{columns.can}:</b> {can}
              </Text>
              <Text size="sm">
                <b>{columns.cannot}:</b> {cannot}
              </Text>
            </Stack>
          </Paper>
        ))}
      </SimpleGrid>
      <Text size="sm" c="dimmed">
        {note}
      </Text>
    </Stack>
  );
}
