import { Badge, Card, Group, SimpleGrid, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { briefConnectorsQuery, connectorQuery, type Connector, type Side } from "../../api/connections";
import { KindTile } from "../../canvas/KindIcon";
import { Loaded } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { ServerMessage } from "../../components/ServerMessage";
import { connectionText as text } from "../../text/connections";
import { NewConnection } from "./NewConnection";

/** Creates a source or sink: select a connector, then fill in its fields. */
export function NewConnectionPage({ side, type }: { side: Side; type: string | undefined }) {
  const query = useQuery(briefConnectorsQuery);
  const connector = useQuery({
    ...connectorQuery(side === "sources" ? "source" : "sink", type ?? ""),
    enabled: type !== undefined,
  });
  const navigate = useNavigate();
  const choose = (next: string | undefined) =>
    void navigate({ to: `/${side}/-new`, search: next === undefined ? {} : { type: next } });
  return (
    <Page title={text.side[side].create}>
      <Loaded query={query}>
        {(connectors) => {
          const available = connectors.filter((connector) => `${connector.direction}s` === side);
          const selected = available.find((item) => item.type === type);
          return selected ? (
            <Loaded query={connector}>
              {(loaded) => (
                <NewConnection
                  key={selected.type}
                  side={side}
                  connector={loaded}
                  onChangeConnector={() => choose(undefined)}
                  onCreated={(id) => void navigate({ to: `/${side}/$id`, params: { id } })}
                />
              )}
            </Loaded>
          ) : (
            <ConnectorGrid connectors={available} onChoose={choose} />
          );
        }}
      </Loaded>
    </Page>
  );
}

function ConnectorGrid({
  connectors,
  onChoose,
}: {
  connectors: readonly Connector[];
  onChoose: (type: string) => void;
}) {
  return (
    <Stack gap="sm">
      <Text>{text.choose}</Text>
      <SimpleGrid cols={{ base: 1, sm: 2, lg: 3 }}>
        {connectors.map((connector) => (
          <Card
            key={connector.type}
            component="button"
            type="button"
            className="choice"
            withBorder
            p="sm"
            onClick={() => onChoose(connector.type)}
          >
            <Group gap="xs" mb={6}>
              <KindTile type={connector.type} />
              <Text fw={600}>{connector.title}</Text>
              {connector.stability !== "stable" && (
                <Badge variant="outline" color="gray" tt="none">
                  {connector.stability}
                </Badge>
              )}
            </Group>
            <Text size="sm" c="dimmed">
              <ServerMessage>{connector.summary}</ServerMessage>
            </Text>
          </Card>
        ))}
      </SimpleGrid>
    </Stack>
  );
}
