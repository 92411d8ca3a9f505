import { Paper, SimpleGrid, Stack, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { nodeQuery } from "../../api/node";
import { databaseQuery } from "../../api/settings";
import { Facts } from "../../components/Facts";
import { Loaded } from "../../components/Loaded";
import { RequirePermission } from "../../components/RequirePermission";
import { Page } from "../../components/Page";
import { settingsText } from "../../text/settings";
import { AccessPolicy } from "./AccessPolicy";
import { Database } from "./Database";
import { Notifications } from "./Notifications";
import { SettingsList } from "./SettingsList";

/** Node information, the metadata store and platform settings. */
export function SettingsPage() {
  return (
    <Page title={settingsText.title}>
      <RequirePermission operation="listSettings" role="Administrator">
        <SimpleGrid cols={{ base: 1, md: 2 }}>
          <Node />
          <Store />
        </SimpleGrid>
        <Notifications />
        <AccessPolicy />
        <SettingsList />
      </RequirePermission>
    </Page>
  );
}

function Box({ title, children }: { title: string; children: ReactNode }) {
  return (
    <Paper withBorder p="md" component="section" aria-label={title}>
      <Stack gap="sm">
        <Title order={2}>{title}</Title>
        {children}
      </Stack>
    </Paper>
  );
}

function Node() {
  const query = useQuery(nodeQuery);
  const strings = settingsText.node;
  return (
    <Box title={strings.title}>
      <Loaded query={query}>
        {(node) => (
          <Facts
            facts={[
              [strings.name, node.name],
              [strings.version, node.version],
              [strings.mode, strings.modes[node.mode] ?? node.mode],
              [strings.runsWorkflows, node.runs_workflows ? strings.yes : strings.no],
            ]}
          />
        )}
      </Loaded>
    </Box>
  );
}

function Store() {
  const query = useQuery(databaseQuery);
  const strings = settingsText.database;
  return (
    <Box title={strings.title}>
      <Loaded query={query}>{(current) => <Database current={current} />}</Loaded>
    </Box>
  );
}
