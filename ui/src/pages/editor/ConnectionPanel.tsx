import { Button, Select, Stack, Text } from "@mantine/core";
import { useDisclosure } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { connectionQuery, connectionsQuery, connectorsQuery, documentOf } from "../../api/connections";
import { useCan } from "../../app/session";
import type { GraphNode } from "../../editor/graph";
import { namesOf } from "../../format/connection";
import type { JsonObject } from "../../format/exact";
import { Loaded } from "../../components/Loaded";
import { editorText } from "../../text/editor";
import { EditConnection } from "../connections/EditConnection";
import { NewConnection } from "../connections/NewConnection";

const text = editorText.connection;

/** The option label of an existing source or sink. */
function labelOf(connection: JsonObject): string {
  const { title, subtitle } = namesOf(connection);
  return subtitle === "" ? title : `${title}: ${subtitle}`;
}

/** Prefix of the options that create a new source or sink. */
const NEW = "+";

/** Selects or creates the source or sink that a step references. */
export function ConnectionSettings({
  node,
  type,
  readOnly,
  onChoose,
  onCreate,
}: {
  node: GraphNode & { readonly type: "source" | "sink" };
  /** The connector type being created. */
  type: string | undefined;
  readOnly: boolean;
  onChoose: (id: string) => void;
  onCreate: (type: string | undefined) => void;
}) {
  const side = `${node.type}s` as const;
  const can = useCan();
  const [isOpen, { toggle }] = useDisclosure(false);
  const { data: connectors = [] } = useQuery(connectorsQuery);
  const { data: all } = useQuery(connectionsQuery(side, { page: 1, limit: 200 }));
  const available = connectors.filter((connector) => connector.direction === node.type);
  const newConnector = available.find((item) => item.type === type);
  const loaded = useQuery({
    ...connectionQuery(side, node.ref_id ?? ""),
    enabled: Boolean(node.ref_id) && !newConnector,
  });
  const existingOptions =
    all?.data.map((item) => ({ value: item.id, label: labelOf(documentOf(item)) })) ?? [];
  const isListed = !node.ref_id || existingOptions.some(({ value }) => value === node.ref_id);
  const options = isListed
    ? existingOptions
    : [{ value: node.ref_id ?? "", label: node.ref_id ?? "" }, ...existingOptions];
  return (
    <Stack gap="sm">
      <Select
        label={text.label[node.type]}
        placeholder={text.choose}
        searchable
        disabled={readOnly}
        value={newConnector ? `${NEW}${newConnector.type}` : node.ref_id || null}
        data={[
          { group: text.saved, items: options },
          {
            group: text.new,
            items: available.map((item) => ({
              value: `${NEW}${item.type}`,
              label: text.newOption(item.title),
            })),
          },
        ]}
        onChange={(value) => {
          if (value === null) return;
          if (value.startsWith(NEW)) onCreate(value.slice(NEW.length));
          else onChoose(value);
        }}
      />
      {newConnector && can(side === "sources" ? "createSource" : "createSink") && (
        <NewConnection
          key={newConnector.type}
          side={side}
          connector={newConnector}
          onChangeConnector={() => onCreate(undefined)}
          onCreated={onChoose}
        />
      )}
      {!newConnector && node.ref_id && (
        <div>
          <Button size="compact-sm" variant="subtle" aria-expanded={isOpen} onClick={toggle}>
            {text.settings(loaded.data ? namesOf(loaded.data.document).title : node.ref_id)}
          </Button>
          {isOpen && (
            <Stack gap="xs" mt="xs">
              <Text size="xs" c="dimmed">
                {text.hint}
              </Text>
              <Loaded query={loaded}>
                {(connection) => (
                  <EditConnection key={node.ref_id} side={side} id={node.ref_id ?? ""} loaded={connection} />
                )}
              </Loaded>
            </Stack>
          )}
        </div>
      )}
    </Stack>
  );
}
