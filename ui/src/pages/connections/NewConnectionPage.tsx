import { Badge, Card, Group, SimpleGrid, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { connectorsQuery, type Connector, type Side } from "../../api/connections";
import { Loaded } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { ServerMessage } from "../../components/ServerMessage";
import { connectionText as text } from "../../text/connections";
import { NewConnection } from "./NewConnection";

/** Creates a source or sink: select a connector, then fill in its fields. */
export function NewConnectionPage({ side, type }: { side: Side; type: string | undefined }) {
  const query = useQuery(connectorsQuery);
  const navigate = useNavigate();
  const choose = (next: string | undefined) =>
    void navigate({ to: `/${side}/-new`, search: next === undefined ? {} : { type: next } });
  return (
    <Page title={text.side[side].create}>
      <Loaded query={query}>
        {(connectors) => {
          const ours = connectors.filter((each) => `${each.direction}s` === side);
          const chosen = ours.find((each) => each.type === type);
          return chosen ? (
            <NewConnection
              key={chosen.type}
              side={side}
              connector={chosen}
              onOther={() => choose(undefined)}
              onMade={(id) => void navigate({ to: `/${side}/$id`, params: { id } })}
            />
          ) : (
            <Kinds connectors={ours} onChoose={choose} />
          );
        }}
      </Loaded>
    </Page>
  );
}

function Kinds({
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
        {connectors.map((each) => (
          <Card
            key={each.type}
            component="button"
            type="button"
            className="choice"
            withBorder
            p="sm"
            onClick={() => onChoose(each.type)}
          >
            <Group justify="space-between" gap="xs">
              <Text fw={600}>{each.title}</Text>
              {each.stability !== "stable" && (
                <Badge variant="outline" color="gray" tt="none">
                  {each.stability}
                </Badge>
              )}
            </Group>
            <Text size="sm" c="dimmed">
              <ServerMessage>{each.summary}</ServerMessage>
            </Text>
          </Card>
        ))}
      </SimpleGrid>
    </Stack>
  );
}
