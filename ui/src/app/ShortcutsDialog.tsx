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
        {keysText.pictureTitle}
      </Title>
      <Keys keys={keysText.pictureKeys} />
    </Modal>
  );
}

function Keys({ keys: all }: { keys: readonly { keys: readonly string[]; does: string }[] }) {
  return (
    <Table>
      <Table.Tbody>
        {all.map(({ keys, does }) => (
          <Table.Tr key={does}>
            <Table.Td w={120}>
              <Group gap={4}>
                {keys.map((key) => (
                  <Kbd key={key}>{key}</Kbd>
                ))}
              </Group>
            </Table.Td>
            <Table.Td>{does}</Table.Td>
          </Table.Tr>
        ))}
      </Table.Tbody>
    </Table>
  );
}
