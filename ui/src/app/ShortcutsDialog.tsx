import { Group, Kbd, Modal, Table, Title } from "@mantine/core";
import { text } from "../text/en";
import { keysText } from "../text/keys";

/** The keyboard shortcuts dialog. */
export function ShortcutsDialog({ onClose }: { onClose: () => void }) {
  return (
    <Modal
      opened
      onClose={onClose}
      title={keysText.title}
      closeButtonProps={{ "aria-label": text.action.close }}
    >
      <Keys keys={keysText.keys} />
      <Title order={3} fz="sm" mt="md" mb="xs">
        {keysText.graphTitle}
      </Title>
      <Keys keys={keysText.graphKeys} />
    </Modal>
  );
}

function Keys({ keys: shortcuts }: { keys: readonly { keys: readonly string[]; description: string }[] }) {
  return (
    <Table>
      <Table.Tbody>
        {shortcuts.map(({ keys, description }) => (
          <Table.Tr key={description}>
            <Table.Td w={120}>
              <Group gap={4}>
                {keys.map((key) => (
                  <Kbd key={key}>{key}</Kbd>
                ))}
              </Group>
            </Table.Td>
            <Table.Td>{description}</Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  );
}
