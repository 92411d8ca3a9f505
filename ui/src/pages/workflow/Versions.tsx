import { Badge, Box, Button, Card, Group, NativeSelect, Stack, Table, Text, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { asProblem } from "../../api/problem";
import {
  rollBack,
  versionQuery,
  versionsQuery,
  type LoadedWorkflow,
  type Version,
} from "../../api/workflows";
import { ActionButton } from "../../components/Action";
import { Confirm } from "../../components/Confirm";
import { Diff } from "../../forms/Diff";
import { Loaded } from "../../components/Loaded";
import { Ago } from "../../components/Time";
import { workflowText } from "../../text/workflows";
import type { WorkflowSearch } from "./search";

const text = workflowText.versions;

/** The version history, with diffs and rollback. */
export function Versions({
  loaded,
  liveVersion,
  search,
}: {
  loaded: LoadedWorkflow;
  liveVersion: number | null | undefined;
  search: WorkflowSearch;
}) {
  const { id, version: saved } = loaded.view;
  const query = useQuery(versionsQuery(id));
  const navigate = useNavigate();
  // The state that the user reviewed. A rollback must not silently override a newer version.
  const [pendingRollback, setPendingRollback] = useState<{ version: number; etag: string; saved: number }>();
  const compare = (from: number, to: number) =>
    void navigate({
      to: "/workflows/$id",
      params: { id },
      search: { tab: "versions", from, to },
      replace: true,
    });
  return (
    <Loaded query={query}>
      {({ data }) => {
        const versions = data.toSorted((a, b) => b.version - a.version);
        const to = search.to ?? saved;
        const from = search.from ?? versions.find((version) => version.version < to)?.version ?? to;
        const row = (version: Version) => ({
          version,
          saved: version.version === saved,
          isLive: version.version === liveVersion,
          onCompare: () => compare(version.version, saved),
          onRollBack: () => setPendingRollback({ version: version.version, etag: loaded.etag, saved }),
        });
        return (
          <Stack gap="lg">
            <Table visibleFrom="sm" aria-label={workflowText.tab.versions}>
              <Table.Thead>
                <Table.Tr>
                  <Table.Th>{text.version}</Table.Th>
                  <Table.Th>{text.savedAt}</Table.Th>
                  <Table.Th>{text.author}</Table.Th>
                  <Table.Th>{text.message}</Table.Th>
                  <Table.Th />
                </Table.Tr>
              </Table.Thead>
              <Table.Tbody>
                {versions.map((version) => (
                  <Table.Tr key={version.version}>
                    <Table.Td>
                      <VersionBadges {...row(version)} />
                    </Table.Td>
                    <Table.Td style={{ whiteSpace: "nowrap" }}>
                      <Ago ms={version.saved_at} />
                    </Table.Td>
                    <Table.Td>{version.author}</Table.Td>
                    <Table.Td style={{ overflowWrap: "anywhere" }}>{version.message || "–"}</Table.Td>
                    <Table.Td>
                      <VersionActions {...row(version)} />
                    </Table.Td>
                  </Table.Tr>
                ))}
              </Table.Tbody>
            </Table>
            <Stack gap="xs" hiddenFrom="sm">
              {versions.map((version) => (
                <Card key={version.version} withBorder p="sm">
                  <Group justify="space-between">
                    <VersionBadges {...row(version)} />
                    <Text size="sm">
                      {version.author}, <Ago ms={version.saved_at} />
                    </Text>
                  </Group>
                  <Text size="sm" style={{ overflowWrap: "anywhere" }}>
                    {version.message || "–"}
                  </Text>
                  <VersionActions {...row(version)} />
                </Card>
              ))}
            </Stack>
            <Compare id={id} versions={versions} from={from} to={to} onChange={compare} />
            {pendingRollback && (
              <RollBack
                id={id}
                active={loaded.view.active}
                {...pendingRollback}
                onClose={() => setPendingRollback(undefined)}
              />
            )}
          </Stack>
        );
      }}
    </Loaded>
  );
}

interface RowProps {
  version: Version;
  saved: boolean;
  isLive: boolean;
  onCompare: () => void;
  onRollBack: () => void;
}

function VersionBadges({ version, saved, isLive }: RowProps) {
  return (
    <Group gap={6}>
      <Text fw={600} size="sm">
        v{version.version}
      </Text>
      {saved && (
        <Badge variant="outline" color="gray" size="sm" tt="none">
          {text.saved}
        </Badge>
      )}
      {isLive && (
        <Badge variant="outline" size="sm" tt="none" leftSection={<span aria-hidden>●</span>}>
          {text.live}
        </Badge>
      )}
    </Group>
  );
}

function VersionActions({ version, saved, onCompare, onRollBack }: RowProps) {
  if (saved) return null;
  return (
    <Group gap="xs" justify="flex-end">
      <Button
        size="compact-sm"
        variant="subtle"
        aria-label={`${text.compareShort} v${version.version}`}
        onClick={onCompare}
      >
        {text.compareShort}
      </Button>
      <ActionButton
        operation="rollBack"
        size="compact-sm"
        variant="default"
        aria-label={text.rollbackTo(version.version)}
        onClick={onRollBack}
      >
        {text.rollback}
      </ActionButton>
    </Group>
  );
}

function Compare({
  id,
  versions,
  from,
  to,
  onChange,
}: {
  id: string;
  versions: readonly Version[];
  from: number;
  to: number;
  onChange: (from: number, to: number) => void;
}) {
  const choices = versions.map((version) => ({
    value: String(version.version),
    label: `v${version.version}`,
  }));
  return (
    <section aria-label={text.diff}>
      <Title order={2} mb="xs">
        {text.diff}
      </Title>
      <Group mb="sm">
        <NativeSelect
          label={text.from}
          value={String(from)}
          data={choices}
          onChange={(event) => onChange(Number(event.currentTarget.value), to)}
        />
        <NativeSelect
          label={text.to}
          value={String(to)}
          data={choices}
          onChange={(event) => onChange(from, Number(event.currentTarget.value))}
        />
      </Group>
      <VersionDiff id={id} from={from} to={to} />
    </section>
  );
}

function VersionDiff({ id, from, to }: { id: string; from: number; to: number }) {
  const before = useQuery(versionQuery(id, from));
  const after = useQuery(versionQuery(id, to));
  return (
    <Loaded query={before}>
      {(old) => (
        <Loaded query={after}>
          {(next) => <Diff before={old} after={next} label={`v${from} → v${to}`} />}
        </Loaded>
      )}
    </Loaded>
  );
}

/** Saves an old version as a new one, unless the workflow changed since it was reviewed (D2). */
function RollBack({
  id,
  version,
  etag,
  saved,
  active,
  onClose,
}: {
  id: string;
  version: number;
  etag: string;
  saved: number;
  active: boolean;
  onClose: () => void;
}) {
  const client = useQueryClient();
  const rollback = useMutation({
    mutationFn: () => rollBack(id, version, etag),
    onSuccess: () => {
      notifications.show({ message: text.done(version) });
      onClose();
    },
    // Refresh on success and on failure, to show the current state.
    onSettled: () =>
      Promise.all([
        client.invalidateQueries({ queryKey: ["workflow", id] }),
        client.invalidateQueries({ queryKey: ["workflows"] }),
      ]),
  });
  const stale = rollback.error != null && asProblem(rollback.error).isConflict;
  return (
    <Confirm
      size="lg"
      title={text.title(id, version)}
      submit={text.rollback}
      pending={rollback.isPending}
      blocked={stale}
      error={stale ? undefined : rollback.error}
      onConfirm={() => rollback.mutate()}
      onClose={onClose}
    >
      {stale && (
        <Text fw={600} role="alert" data-testid="stale">
          {text.stale}
        </Text>
      )}
      <Text size="sm">{text.text(version, saved + 1)}</Text>
      <Box>
        <VersionDiff id={id} from={saved} to={version} />
      </Box>
      {active && <Text size="sm">{text.running}</Text>}
    </Confirm>
  );
}
