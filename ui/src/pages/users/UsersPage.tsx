import { Button, Group, Pagination, Stack, Text, TextInput } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import { IconPlus, IconSearch } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { getRouteApi } from "@tanstack/react-router";
import { useState } from "react";
import { PAGE_SIZE, userListQuery } from "../../api/users";
import { useCan } from "../../app/session";
import { count } from "../../format/numbers";
import { Empty } from "../../components/Empty";
import { Loaded } from "../../components/Loaded";
import { RequirePermission } from "../../components/RequirePermission";
import { Page } from "../../components/Page";
import { text } from "../../text/en";
import { usersText } from "../../text/users";
import { AddUserDialog } from "./AddUserDialog";
import { EditUserDialog } from "./EditUserDialog";
import { ResetTwoFactorDialog } from "./ResetTwoFactorDialog";
import { PasswordDialog } from "./PasswordDialog";
import { UsersTable } from "./UsersTable";
import { DeleteUserDialog } from "./DeleteUserDialog";
import { Roles } from "./Roles";
import type { UsersSearch } from "./search";

const route = getRouteApi("/inside/people");

/** The user management page. */
export function UsersPage() {
  const navigate = route.useNavigate();
  const can = useCan();
  const add = (
    <Button
      leftSection={<IconPlus size={16} aria-hidden />}
      onClick={() => void navigate({ search: (before) => ({ ...before, open: "add" }) })}
    >
      {usersText.add}
    </Button>
  );
  return (
    <Page title={usersText.title} actions={can("createUser") && add}>
      <RequirePermission operation="listUsers" role="Administrator">
        <UserList />
      </RequirePermission>
      <Roles />
    </Page>
  );
}

function UserList() {
  const search = route.useSearch();
  const navigate = route.useNavigate();
  const updateSearch = (change: Partial<UsersSearch>) =>
    void navigate({
      search: ({ page, search }) => ({ page, search, ...change }),
      replace: true,
    });
  const close = () => updateSearch({});
  const page = search.page ?? 1;
  const query = useQuery(userListQuery({ page, search: search.search }));
  return (
    <>
      <Filter
        initial={search.search ?? ""}
        onChange={(value) => void navigate({ search: value === "" ? {} : { search: value }, replace: true })}
      />
      <Loaded query={query}>
        {({ data, total }) =>
          data.length === 0 ? (
            <EmptyState filtered={search.search !== undefined} />
          ) : (
            <Stack gap="xs">
              <UsersTable users={data} onOpen={(open, username) => updateSearch({ open, who: username })} />
              <Group justify="space-between">
                <Text size="sm" c="dimmed" role="status">
                  {usersText.total(count(data.length), count(total))}
                </Text>
                {total > PAGE_SIZE && (
                  <Pagination
                    total={Math.ceil(total / PAGE_SIZE)}
                    value={page}
                    onChange={(next) => updateSearch({ page: next })}
                    getControlProps={(control) => ({ "aria-label": control })}
                  />
                )}
              </Group>
            </Stack>
          )
        }
      </Loaded>
      {search.open === "add" && <AddUserDialog onClose={close} />}
      {search.open === "change" && search.who && <EditUserDialog username={search.who} onClose={close} />}
      {search.open === "password" && search.who && <PasswordDialog username={search.who} onClose={close} />}
      {search.open === "factor" && search.who && (
        <ResetTwoFactorDialog username={search.who} onClose={close} />
      )}
      {search.open === "remove" && search.who && <DeleteUserDialog username={search.who} onClose={close} />}
    </>
  );
}

function Filter({ initial, onChange }: { initial: string; onChange: (value: string) => void }) {
  const [inputText, setInputText] = useState(initial);
  const debouncedChange = useDebouncedCallback(onChange, 250);
  return (
    <TextInput
      aria-label={usersText.search}
      placeholder={usersText.search}
      leftSection={<IconSearch size={16} aria-hidden />}
      maw={360}
      value={inputText}
      onChange={(event) => {
        setInputText(event.currentTarget.value);
        debouncedChange(event.currentTarget.value.trim());
      }}
    />
  );
}

function EmptyState({ filtered }: { filtered: boolean }) {
  const navigate = route.useNavigate();
  const { data: all } = useQuery({ ...userListQuery({ page: 1 }), enabled: filtered });
  if (!filtered) return <Empty title={text.state.none(usersText.singular)}>{usersText.emptyHint}</Empty>;
  return (
    <Empty
      title={text.state.noMatches(count(all?.total))}
      action={
        <Button variant="default" onClick={() => void navigate({ search: {} })}>
          {text.state.clear}
        </Button>
      }
    />
  );
}
