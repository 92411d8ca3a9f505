import type { Connector, Side } from "../../../api/connections";
import type { Json, JsonObject } from "../../../format/exact";
import { workflowText } from "../../../text/workflows";
import { bundle, type Named } from "../catalog";

const strings = workflowText.template;

/** The options for a template's source or sink. */
export interface ConnectorOptions {
  /** Connector types, the most common first. */
  readonly types: readonly string[];
  /** Prefilled settings. `id` is the workflow's ID. */
  readonly defaults?: (id: string) => JsonObject;
  /** Extra fields to show besides the connector's usual ones. */
  readonly extraFields?: readonly string[];
}

interface TemplateStep {
  readonly id: string;
  readonly type: string;
  readonly config?: JsonObject;
}

type Bundle = ReturnType<typeof bundle>;

/** A third connector that a template asks for. */
export interface ThirdConnector {
  readonly title: string;
  readonly side: Side;
  readonly options: ConnectorOptions;
  /** Adds it to the workflow from the source to the sink. */
  readonly addTo: (created: Bundle, connector: ConfiguredConnector) => Json;
}

/** A template that connects two systems, whose source and sink are configured and tested. */
export interface WizardTemplate {
  readonly key: string;
  readonly title: string;
  readonly hint: string;
  readonly name: string;
  readonly source: ConnectorOptions;
  readonly sink: ConnectorOptions;
  /** The steps between the source and the sink. */
  readonly steps?: readonly TemplateStep[];
  readonly third?: ThirdConnector;
}

const DATABASES = ["postgres", "mysql", "sqlite", "clickhouse", "yugabyte"];
const BROKERS = ["kafka", "nats", "redis", "rabbitmq_queue", "mqtt"];

const CDC: ConnectorOptions = { types: ["postgres_cdc", "mysql_cdc"] };
const WEBHOOK: ConnectorOptions = {
  types: ["webhook"],
  defaults: (path) => ({ path }),
  extraFields: ["secret"],
};
const BROKER: ConnectorOptions = { types: BROKERS };
const tableOf = (id: string) => ({ table: id.replaceAll("-", "_") });

/** For messages that do not come from a table. */
const TABLE: ConnectorOptions = {
  types: DATABASES,
  defaults: tableOf,
  extraFields: ["table", "mapping"],
};
/** Creates the table with a typed column for each field. */
const typedTable = (id: string) => ({ ...tableOf(id), mapping: "auto" });

/** Asks for the key, which the sink would otherwise take from the first message. ClickHouse only appends. */
const KEYED_TABLE: ConnectorOptions = {
  types: DATABASES.filter((type) => type !== "clickhouse"),
  defaults: (id) => ({ ...typedTable(id), primary_key: ["id"] }),
  extraFields: ["table", "primary_key", "mapping"],
};
const CLICKHOUSE_TABLE: ConnectorOptions = {
  ...TABLE,
  types: ["clickhouse"],
  extraFields: ["database", "table"],
};
/** Write the whole message, so that it includes the table and operation. */
const FULL_MESSAGE = { format: "json" };

const fileOf = (id: string) => ({ filename: `data/${id}.ndjson` });

const TENANT: ConnectorOptions = { types: ["http"], extraFields: ["signing_secret"] };
const tenantFilter = (tenant: string) => ({
  id: tenant,
  type: "filter",
  config: { field: "tenant", operator: "=", value: tenant },
});

const SECOND_TENANT: ThirdConnector = {
  title: strings.secondTenant,
  side: "sinks",
  options: TENANT,
  addTo: ({ workflow, sources, sinks }, connector) => {
    const id = `${workflow.id}-second`;
    const nodes = [...workflow.nodes, tenantFilter("second"), { id: "out-second", type: "sink", ref_id: id }];
    const edges = [
      ...workflow.edges,
      { id: "in-second", source_id: "in", target_id: "second" },
      { id: "second-out", source_id: "second", target_id: "out-second" },
    ];
    return { workflow: { ...workflow, nodes, edges }, sources, sinks: [...sinks, { id, ...connector }] };
  },
};

const RISK_SERVICE: ThirdConnector = {
  title: strings.lookUpIn,
  side: "sources",
  options: { types: ["http"] },
  addTo: ({ workflow, sources, sinks }, connector) => {
    const id = `${workflow.id}-service`;
    const body = { email: "{payload.email}", amount: "{payload.total}" };
    const nodes = workflow.nodes.map((node) =>
      node.type === "lookup" ? { ...node, config: { source: id, body, to: "risk" } } : node,
    );
    return { workflow: { ...workflow, nodes }, sources: [...sources, { id, ...connector }], sinks };
  },
};

function wizardTemplate(
  key: keyof typeof strings.wizards,
  name: string,
  source: ConnectorOptions,
  sink: ConnectorOptions,
): WizardTemplate {
  return { key, ...strings.wizards[key], name, source, sink };
}

export const WIZARD_TEMPLATES: readonly WizardTemplate[] = [
  wizardTemplate("databaseDatabase", "database-to-database", CDC, { types: DATABASES }),
  wizardTemplate("databaseClickhouse", "database-to-clickhouse", CDC, {
    types: ["clickhouse"],
    extraFields: ["database"],
  }),
  wizardTemplate(
    "csvDatabase",
    "csv-to-database",
    { types: ["file"] },
    { types: DATABASES, extraFields: ["database"] },
  ),
  wizardTemplate("databaseSearch", "database-to-search", CDC, {
    types: ["elasticsearch"],
    defaults: () => ({ index: "{table}" }),
  }),
  wizardTemplate("databaseFile", "database-to-files", CDC, {
    types: ["file"],
    defaults: (id) => ({ ...fileOf(id), ...FULL_MESSAGE }),
  }),
  wizardTemplate("databaseWebhook", "database-to-webhook", CDC, {
    types: ["http"],
    defaults: () => FULL_MESSAGE,
  }),
  wizardTemplate("databaseWorkers", "database-to-workers", CDC, {
    types: ["queue"],
    defaults: (id) => ({ name: id, ...FULL_MESSAGE }),
  }),
  wizardTemplate("databaseCache", "database-to-cache", CDC, {
    types: ["redis_keys"],
    defaults: () => ({ key: "{table}:{payload.id}" }),
  }),
  wizardTemplate("databaseRestIndex", "database-to-rest-index", CDC, {
    types: ["http"],
    defaults: () => ({ method: "PUT", path: "/{table}/{payload.id}", on_delete: { method: "DELETE" } }),
    extraFields: ["method", "path"],
  }),
  {
    ...wizardTemplate(
      "orderPaidSlack",
      "order-paid-to-slack",
      { ...CDC, defaults: () => ({ snapshot: "never" }) },
      { types: ["http"] },
    ),
    steps: [
      { id: "paid", type: "filter", config: { vrl: '.status == "paid" && %before.status != "paid"' } },
      {
        id: "text",
        type: "mapping",
        config: { vrl: '. = {"text": "Order " + to_string!(.id) + " is paid"}' },
      },
    ],
  },
  wizardTemplate("databaseBroker", "database-to-broker", CDC, {
    types: BROKERS,
    defaults: () => FULL_MESSAGE,
  }),
  {
    ...wizardTemplate("outboxNats", "outbox-to-nats", CDC, {
      types: ["nats"],
      defaults: () => ({ subject: "{table}" }),
    }),
    steps: [{ id: "outbox", type: "outbox" }],
  },
  wizardTemplate("databaseMongodb", "database-to-mongodb", CDC, {
    types: ["mongodb"],
    defaults: () => ({ collection: "{table}" }),
  }),
  wizardTemplate("webhookDatabase", "webhook-to-database", WEBHOOK, KEYED_TABLE),
  wizardTemplate("webhookClickhouse", "webhook-to-clickhouse", WEBHOOK, {
    ...CLICKHOUSE_TABLE,
    defaults: typedTable,
  }),
  wizardTemplate("webhookBroker", "webhook-to-broker", WEBHOOK, BROKER),
  wizardTemplate("webhookBucket", "webhook-to-bucket", WEBHOOK, {
    types: ["s3", "gcs", "azure_blob"],
    defaults: () => ({ key_prefix: "dt={yyyy-MM-dd}/" }),
  }),
  {
    ...wizardTemplate("signedWebhooks", "signed-webhooks", WEBHOOK, TENANT),
    steps: [tenantFilter("first")],
    third: SECOND_TENANT,
  },
  {
    ...wizardTemplate("enrichWithPost", "enrich-with-post", WEBHOOK, { types: ["file"], defaults: fileOf }),
    steps: [{ id: "lookup", type: "lookup" }],
    third: RISK_SERVICE,
  },
  wizardTemplate("brokerDatabase", "broker-to-database", BROKER, TABLE),
  wizardTemplate("brokerClickhouse", "broker-to-clickhouse", BROKER, CLICKHOUSE_TABLE),
  wizardTemplate("brokerFile", "broker-to-file", BROKER, { types: ["file"], defaults: fileOf }),
  wizardTemplate(
    "serviceDatabase",
    "service-to-database",
    { types: ["http"], extraFields: ["data_path", "id"] },
    TABLE,
  ),
];

/** What a wizard is opened with. */
export interface WizardProps {
  readonly template: WizardTemplate;
  readonly connectors: readonly Connector[];
  /** The IDs of existing workflows. */
  readonly taken: readonly string[];
  readonly onClose: () => void;
}

/** A configured source or sink. */
export interface ConfiguredConnector {
  readonly type: string;
  /** The ID of the saved connection that it uses. */
  readonly connection?: string;
  readonly config: JsonObject;
}

/** Builds the bundle from the user's input. */
export const wizardBundle = (
  workflow: Named,
  source: ConfiguredConnector,
  sink: ConfiguredConnector,
  steps: readonly TemplateStep[] = [],
): Bundle => bundle(workflow, { ...source }, { ...sink }, ...steps);

/** A source or sink whose connector has been selected. */
export interface SelectedConnector {
  readonly type: string;
  readonly connection?: string;
  /** Unset until the user edits it. */
  readonly config?: JsonObject;
}

/** The first of a template's connectors that this node has. */
export const firstAvailable = (
  { types }: ConnectorOptions,
  connectors: readonly Connector[],
): SelectedConnector => ({
  type: types.find((kind) => connectors.some(({ type }) => type === kind)) ?? types[0] ?? "",
});

/** The effective configuration: the user's edits, or else the template's defaults. */
export const withDefaults = (
  { config, ...selected }: SelectedConnector,
  { defaults }: ConnectorOptions,
  id: string,
): ConfiguredConnector => ({
  ...selected,
  config: config ?? defaults?.(id) ?? {},
});
