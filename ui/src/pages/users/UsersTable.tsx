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
export function UsersTable({ users, onOpen }: { users: readonly User[]; onOpen: Open }) {
  const { columns: strings } = usersText;
  const columns: Column<User>[] = [
    { key: "who", label: strings.user, cell: (user) => <Name user={user} /> },
    { key: "role", label: strings.role, hideLabel: true, width: 150, cell: (user) => user.role },
    { key: "email", label: strings.email, hideLabel: true, cell: (user) => user.email },
    {
      key: "changed",
      label: strings.updated,
      width: 120,
      cell: (user) => <Ago ms={user.changed_at} />,
    },
    {
      key: "actions",
      label: strings.actions,
      hideHeader: true,
      alignEnd: true,
      width: 60,
      cell: (user) => <Actions username={user.username} onOpen={onOpen} />,
    },
  ];
  return (
    <StackTable label={usersText.title} rows={users} columns={columns} rowKey={(user) => user.username} />
  );
}

function Name({ user }: { user: User }) {
  const me = useMe();
  return (
    <div style={{ overflowWrap: "anywhere" }}>
      <Group gap={6}>
        <Text size="sm" fw={600}>
          {user.username}
        </Text>
        {user.username === me.username && (
          <Badge variant="default" tt="none" size="sm">
            {usersText.you}
          </Badge>
        )}
        {user.disabled && (
          <Badge variant="default" tt="none" size="sm" leftSection={<span aria-hidden>■</span>}>
            {usersText.disabled}
          </Badge>
        )}
      </Group>
      {user.full_name && (
        <Text size="sm" c="dimmed">
          {user.full_name}
        </Text>
      )}
    </div>
  );
}

function Actions({ username, onOpen }: { username: string; onOpen: Open }) {
  return (
    <Menu position="bottom-end" width={240}>
      <Menu.Target>
        <ActionIcon variant="subtle" color="gray" size="lg" aria-label={usersText.actionsLabel(username)}>
          <IconDots size={18} aria-hidden />
        </ActionIcon>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Item
          leftSection={<IconPencil size={16} aria-hidden />}
          onClick={() => onOpen("change", username)}
        >
          {usersText.edit}
        </Menu.Item>
        <Menu.Item
          leftSection={<IconKey size={16} aria-hidden />}
          onClick={() => onOpen("password", username)}
        >
          {usersText.reset}
        </Menu.Item>
        <Menu.Item
          leftSection={<IconDeviceMobileOff size={16} aria-hidden />}
          onClick={() => onOpen("factor", username)}
        >
          {usersText.resetTwoFactor}
        </Menu.Item>
        <Menu.Item
          leftSection={<IconTrash size={16} aria-hidden />}
          onClick={() => onOpen("remove", username)}
        >
          {usersText.remove}
        </Menu.Item>
      </Menu.Dropdown>
    </Menu>
  );
}
