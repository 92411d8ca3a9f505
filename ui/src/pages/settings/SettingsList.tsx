import { Button, Code, Group, Paper, Stack, Text, TextInput, Title } from "@mantine/core";
import { IconLock, IconPlus, IconSearch } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { getRouteApi } from "@tanstack/react-router";
import { formatInline, isSecret, settingsQuery, type Setting } from "../../api/settings";
import { count } from "../../format/numbers";
import { Empty } from "../../components/Empty";
import { Loaded } from "../../components/Loaded";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { text } from "../../text/en";
import { settingsText } from "../../text/settings";
import { RemoveSetting } from "./RemoveSetting";
import { SettingDialog } from "./SettingDialog";
import type { SettingsSearch } from "./search";

const strings = settingsText.list;
const route = getRouteApi("/inside/settings");

/** Settings that differ from their defaults. */
export function SettingsList() {
  const { search, open, name } = route.useSearch();
  const navigate = route.useNavigate();
  const query = useQuery(settingsQuery);
  const updateSearch = (to: SettingsSearch) => void navigate({ search: { search, ...to }, replace: true });
  const close = () => updateSearch({});
  const selected = query.data?.find((setting) => setting.name === name);
  return (
    <Paper withBorder p="md" component="section" aria-label={strings.title}>
      <Stack gap="sm">
        <Group justify="space-between">
          <Title order={2}>{strings.title}</Title>
          <Button
            leftSection={<IconPlus size={16} aria-hidden />}
            onClick={() => updateSearch({ open: "add" })}
          >
            {strings.add}
          </Button>
        </Group>
        <Text size="sm" c="dimmed">
          {strings.hint}
        </Text>
        <TextInput
          aria-label={strings.search}
          placeholder={strings.search}
          leftSection={<IconSearch size={16} aria-hidden />}
          maw={360}
          value={search ?? ""}
          onChange={(event) => {
            const value = event.currentTarget.value;
            void navigate({ search: value === "" ? {} : { search: value }, replace: true });
          }}
        />
        <Loaded query={query}>
          {(all) => (
            <Rows
              all={all}
              search={search ?? ""}
              onOpen={(action, settingName) => updateSearch({ open: action, name: settingName })}
            />
          )}
        </Loaded>
      </Stack>
      {open === "add" && <SettingDialog setting={undefined} onClose={close} />}
      {open === "change" && selected && <SettingDialog setting={selected} onClose={close} />}
      {open === "remove" && selected && <RemoveSetting setting={selected} onClose={close} />}
    </Paper>
  );
}

function Rows({ all, search, onOpen }: { all: readonly Setting[]; search: string; onOpen: Open }) {
  const navigate = route.useNavigate();
  if (all.length === 0) return <Empty title={text.state.none(strings.setting)}>{strings.emptyHint}</Empty>;
  const matching = all.filter(({ name }) => name.toLowerCase().includes(search.toLowerCase()));
  if (matching.length === 0)
    return (
      <Empty
        title={text.state.noMatches(count(all.length))}
        action={
          <Button variant="default" onClick={() => void navigate({ search: {} })}>
            {text.state.clear}
          </Button>
        }
      />
    );
  const columns: Column<Setting>[] = [
    {
      key: "name",
      label: strings.columns.name,
      cell: (setting) => (
        <Text size="sm" fw={600}>
          {setting.name}
        </Text>
      ),
    },
    {
      key: "value",
      label: strings.columns.value,
      hideLabel: true,
      cell: (setting) => <Value setting={setting} />,
    },
    {
      key: "changed",
      label: strings.columns.updated,
      width: 120,
      cell: (setting) => <Ago ms={setting.changed_at} />,
    },
    {
      key: "actions",
      label: strings.columns.actions,
      hideHeader: true,
      alignEnd: true,
      width: 210,
      cell: (setting) => <Actions setting={setting} onOpen={onOpen} />,
    },
  ];
  return (
    <StackTable label={strings.title} rows={matching} columns={columns} rowKey={(setting) => setting.name} />
  );
}

type Open = (action: "change" | "remove", name: string) => void;

function Actions({ setting, onOpen }: { setting: Setting; onOpen: Open }) {
  const action = isSecret(setting.value) ? strings.replace : strings.edit;
  return (
    <Group gap="xs" justify="flex-end">
      <Button
        size="xs"
        variant="default"
        aria-label={strings.actionLabel(action, setting.name)}
        onClick={() => onOpen("change", setting.name)}
      >
        {action}
      </Button>
      <Button
        size="xs"
        variant="subtle"
        aria-label={strings.actionLabel(settingsText.remove.submit, setting.name)}
        onClick={() => onOpen("remove", setting.name)}
      >
        {settingsText.remove.submit}
      </Button>
    </Group>
  );
}

/** A setting's value. For a secret, shows only that it is set (D12). */
function Value({ setting }: { setting: Setting }) {
  if (!isSecret(setting.value)) return <Code>{formatInline(setting.value)}</Code>;
  return (
    <Group gap={6}>
      <IconLock size={16} aria-hidden />
      <Text size="sm">{strings.secretSet}</Text>
    </Group>
  );
}
