import { Alert, Button, Group, Stack, Text } from "@mantine/core";
import { IconLock } from "@tabler/icons-react";
import { useInfiniteQuery } from "@tanstack/react-query";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { stringify } from "lossless-json";
import { auditQuery } from "../../api/audit";
import { useCan } from "../../app/session";
import { grouped } from "../../format/numbers";
import { Empty } from "../../components/Empty";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loading } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { saveFile } from "../../components/saveFile";
import { audit as strings } from "../../text/audit";
import { text } from "../../text/en";
import { Entries } from "./Entries";
import { Filter } from "./Filter";
import { filterOf, type AuditSearch } from "./search";

/** The audit log, newest first. */
export function AuditPage() {
  const can = useCan();
  if (can("listAudit")) return <AuditLog />;
  return (
    <Page title={strings.title}>
      <Alert color="gray" icon={<IconLock />} title={text.state.denied}>
        {text.state.deniedHint("Administrator")}
      </Alert>
    </Page>
  );
}

function AuditLog() {
  const search = useSearch({ from: "/inside/audit" });
  const navigate = useNavigate();
  const updateSearch = (search: AuditSearch) => void navigate({ to: "/audit", search });
  const query = useInfiniteQuery(auditQuery(filterOf(search)));
  const entries = query.data?.pages.flatMap((page) => page.data) ?? [];
  const save = () => saveFile("audit.json", `${stringify(entries, undefined, 2) ?? ""}\n`);
  return (
    <Page
      title={strings.title}
      actions={
        <>
          <Button variant="default" loading={query.isRefetching} onClick={() => void query.refetch()}>
            {strings.refresh}
          </Button>
          {entries.length > 0 && (
            <Button variant="default" onClick={save}>
              {strings.export}
            </Button>
          )}
        </>
      }
    >
      <Filter key={JSON.stringify(search)} search={search} updateSearch={updateSearch} />
      {query.error && <ErrorAlert error={query.error} retry={() => void query.refetch()} />}
      {query.isPending ? (
        <Loading />
      ) : entries.length > 0 ? (
        <Stack gap="xs">
          <Entries entries={entries} />
          <Group gap="sm">
            {query.hasNextPage ? (
              <Button
                variant="default"
                loading={query.isFetchingNextPage}
                onClick={() => void query.fetchNextPage()}
              >
                {strings.loadOlder}
              </Button>
            ) : (
              <Text size="sm">{strings.endOfResults}</Text>
            )}
            <Text size="sm" c="dimmed" role="status">
              {strings.shown(grouped(entries.length))}
            </Text>
          </Group>
        </Stack>
      ) : (
        query.data && <EmptyState isFiltered={Object.keys(search).length > 0} updateSearch={updateSearch} />
      )}
    </Page>
  );
}

function EmptyState({
  isFiltered,
  updateSearch,
}: {
  isFiltered: boolean;
  updateSearch: (search: AuditSearch) => void;
}) {
  if (!isFiltered) return <Empty title={strings.none}>{strings.noneHint}</Empty>;
  return (
    <Empty
      title={strings.noMatch}
      action={
        <Button variant="light" onClick={() => updateSearch({})}>
          {text.state.clear}
        </Button>
      }
    />
  );
}
