import { ActionIcon, Badge, Group, Menu, Text } from "@mantine/core";
import { IconDeviceMobileOff, IconDots, IconKey, IconPencil, IconTrash } from "@tabler/icons-react";
import type { User } from "../../api/users";
import { useMe } from "../../app/session";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { usersText } from "../../text/users";
import type { Dialog } from "./search";

type Open = (dialog: Dialog, username: string) => void;

/** One page of users. */
export function UsersTable({ people, onOpen }: { people: readonly User[]; onOpen: Open }) {
  const { columns: strings } = usersText;
  const columns: Column<User>[] = [
    { key: "who", label: strings.who, cell: (user) => <Name person={user} /> },
    { key: "role", label: strings.role, plain: true, width: 150, cell: (user) => user.role },
    { key: "email", label: strings.email, plain: true, cell: (user) => user.email },
    {
      key: "changed",
      label: strings.changed,
      width: 120,
      cell: (user) => <Ago ms={user.changed_at} />,
    },
    {
      key: "actions",
      label: strings.actions,
      quiet: true,
      end: true,
      width: 60,
      cell: (user) => <Actions who={user.username} onOpen={onOpen} />,
    },
  ];
  return (
    <StackTable label={usersText.title} rows={people} columns={columns} rowKey={(user) => user.username} />
  );
}

function Name({ person }: { person: User }) {
  const me = useMe();
  return (
    <div style={{ overflowWrap: "anywhere" }}>
      <Group gap={6}>
        <Text size="sm" fw={600}>
          {person.username}
        </Text>
        {person.username === me.username && (
          <Badge variant="default" tt="none" size="sm">
            {usersText.you}
          </Badge>
        )}
        {person.disabled && (
          <Badge variant="default" tt="none" size="sm" leftSection={<span aria-hidden>■</span>}>
            {usersText.disabled}
          </Badge>
        )}
      </Group>
      {person.full_name && (
        <Text size="sm" c="dimmed">
          {person.full_name}
        </Text>
      )}
    </div>
  );
}

function Actions({ who, onOpen }: { who: string; onOpen: Open }) {
  return (
    <Menu position="bottom-end" width={240}>
      <Menu.Target>
        <ActionIcon variant="subtle" color="gray" size="lg" aria-label={usersText.actionsOf(who)}>
          <IconDots size={18} aria-hidden />
        </ActionIcon>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Item leftSection={<IconPencil size={16} aria-hidden />} onClick={() => onOpen("change", who)}>
          {usersText.change}
        </Menu.Item>
        <Menu.Item leftSection={<IconKey size={16} aria-hidden />} onClick={() => onOpen("password", who)}>
          {usersText.reset}
        </Menu.Item>
        <Menu.Item
          leftSection={<IconDeviceMobileOff size={16} aria-hidden />}
          onClick={() => onOpen("factor", who)}
        >
          {usersText.factor}
        </Menu.Item>
        <Menu.Item leftSection={<IconTrash size={16} aria-hidden />} onClick={() => onOpen("remove", who)}>
          {usersText.remove}
        </Menu.Item>
      </Menu.Dropdown>
    </Menu>
  );
}
