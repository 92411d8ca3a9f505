import { ActionIcon, Badge, Group, Menu, Text } from "@mantine/core";
import { IconDeviceMobileOff, IconDots, IconKey, IconPencil, IconTrash } from "@tabler/icons-react";
import type { Person } from "../../api/people";
import { useMe } from "../../app/session";
import { StackTable, type Column } from "../../parts/StackTable";
import { Ago } from "../../parts/Time";
import { peopleText } from "../../text/people";
import type { Dialog } from "./search";

type Open = (dialog: Dialog, who: string) => void;

/** One page of users. */
export function PeopleTable({ people, onOpen }: { people: readonly Person[]; onOpen: Open }) {
  const { columns: words } = peopleText;
  const columns: Column<Person>[] = [
    { key: "who", label: words.who, cell: (person) => <Name person={person} /> },
    { key: "role", label: words.role, plain: true, width: 150, cell: (person) => person.role },
    { key: "email", label: words.email, plain: true, cell: (person) => person.email },
    {
      key: "changed",
      label: words.changed,
      width: 120,
      cell: (person) => <Ago ms={person.changed_at} />,
    },
    {
      key: "actions",
      label: words.actions,
      quiet: true,
      end: true,
      width: 60,
      cell: (person) => <Actions who={person.username} onOpen={onOpen} />,
    },
  ];
  return (
    <StackTable
      label={peopleText.title}
      rows={people}
      columns={columns}
      rowKey={(person) => person.username}
    />
  );
}

function Name({ person }: { person: Person }) {
  const me = useMe();
  return (
    <div style={{ overflowWrap: "anywhere" }}>
      <Group gap={6}>
        <Text size="sm" fw={600}>
          {person.username}
        </Text>
        {person.username === me.username && (
          <Badge variant="default" tt="none" size="sm">
            {peopleText.you}
          </Badge>
        )}
        {person.disabled && (
          <Badge variant="default" tt="none" size="sm" leftSection={<span aria-hidden>■</span>}>
            {peopleText.disabled}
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
        <ActionIcon variant="subtle" color="gray" size="lg" aria-label={peopleText.actionsOf(who)}>
          <IconDots size={18} aria-hidden />
        </ActionIcon>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Item leftSection={<IconPencil size={16} aria-hidden />} onClick={() => onOpen("change", who)}>
          {peopleText.change}
        </Menu.Item>
        <Menu.Item leftSection={<IconKey size={16} aria-hidden />} onClick={() => onOpen("password", who)}>
          {peopleText.reset}
        </Menu.Item>
        <Menu.Item
          leftSection={<IconDeviceMobileOff size={16} aria-hidden />}
          onClick={() => onOpen("factor", who)}
        >
          {peopleText.factor}
        </Menu.Item>
        <Menu.Item leftSection={<IconTrash size={16} aria-hidden />} onClick={() => onOpen("remove", who)}>
          {peopleText.remove}
        </Menu.Item>
      </Menu.Dropdown>
    </Menu>
  );
}
