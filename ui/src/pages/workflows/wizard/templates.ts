import type { Json, JsonObject } from "../../../format/exact";
import { workflowText } from "../../../text/workflows";
import { bundle, type Named } from "../catalog";

const strings = workflowText.template;

/** The options for a template's source or sink. */
export interface ConnectorOptions {
  /** Connector types, the most common first. */
  readonly kinds: readonly string[];
  /** Prefilled settings. `id` is the workflow's ID. */
  readonly given?: (id: string) => JsonObject;
  /** Extra fields to show besides the connector's usual ones. */
  readonly asked?: readonly string[];
}

/** A template that connects two systems, whose source and sink are configured and tested. */
export interface WizardTemplate {
  readonly key: string;
  readonly title: string;
  readonly hint: string;
  readonly name: string;
  readonly source: ConnectorOptions;
  readonly sink: ConnectorOptions;
}

const DATABASES = ["postgres", "mysql", "sqlite", "yugabyte"];
const BROKERS = ["kafka", "nats", "redis", "rabbitmq_queue", "mqtt"];

const CHANGES: ConnectorOptions = { kinds: ["postgres_cdc", "mysql_cdc"] };
const WEBHOOK: ConnectorOptions = { kinds: ["webhook"], given: (path) => ({ path }), asked: ["secret"] };
const BROKER: ConnectorOptions = { kinds: BROKERS };
/** For messages that do not come from a table. */
const TABLE: ConnectorOptions = {
  kinds: DATABASES,
  given: (id) => ({ table: id.replaceAll("-", "_") }),
  asked: ["table"],
};
/** Write the whole message, so that it includes the table and operation. */
const WHOLE = { format: "json" };

const fileOf = (id: string) => ({ filename: `data/${id}.ndjson` });

function copy(
  key: keyof typeof strings.copies,
  name: string,
  source: ConnectorOptions,
  sink: ConnectorOptions,
): WizardTemplate {
  return { key, ...strings.copies[key], name, source, sink };
}

export const WIZARD_TEMPLATES: readonly WizardTemplate[] = [
  copy("databaseDatabase", "database-to-database", CHANGES, { kinds: DATABASES }),
  copy("databaseSearch", "database-to-search", CHANGES, {
    kinds: ["elasticsearch"],
    given: () => ({ index: "{table}" }),
  }),
  copy("databaseFile", "database-to-files", CHANGES, {
    kinds: ["file"],
    given: (id) => ({ ...fileOf(id), ...WHOLE }),
  }),
  copy("databaseWebhook", "database-to-webhook", CHANGES, { kinds: ["http"], given: () => WHOLE }),
  copy("databaseBroker", "database-to-broker", CHANGES, { kinds: BROKERS, given: () => WHOLE }),
  copy("databaseMongodb", "database-to-mongodb", CHANGES, {
    kinds: ["mongodb"],
    given: () => ({ collection: "{table}" }),
  }),
  copy("webhookDatabase", "webhook-to-database", WEBHOOK, TABLE),
  copy("webhookBroker", "webhook-to-broker", WEBHOOK, BROKER),
  copy("webhookBucket", "webhook-to-bucket", WEBHOOK, {
    kinds: ["s3", "gcs", "azure_blob"],
    given: () => ({ key_prefix: "dt={yyyy-MM-dd}/" }),
  }),
  copy("brokerDatabase", "broker-to-database", BROKER, TABLE),
  copy("brokerFile", "broker-to-file", BROKER, { kinds: ["file"], given: fileOf }),
  copy("serviceDatabase", "service-to-database", { kinds: ["http"], asked: ["data_path", "id"] }, TABLE),
  copy(
    "csvDatabase",
    "csv-to-database",
    { kinds: ["file"], given: () => ({ format: "csv", mode: "once" }) },
    TABLE,
  ),
];

/** A configured source or sink. */
export interface ConfiguredConnector {
  readonly type: string;
  readonly config: JsonObject;
}

/** Builds the bundle from the user's input. */
export const wizardBundle = (workflow: Named, source: ConfiguredConnector, sink: ConfiguredConnector): Json =>
  bundle(workflow, { ...source }, { ...sink });

/** A source or sink whose connector has been selected. */
export interface SelectedConnector {
  readonly type: string;
  /** Unset until the user edits it. */
  readonly config?: JsonObject;
}

/** The effective configuration: the user's edits, or else the template's defaults. */
export const withDefaults = (
  { type, config }: SelectedConnector,
  { given }: ConnectorOptions,
  id: string,
): ConfiguredConnector => ({
  type,
  config: config ?? given?.(id) ?? {},
});
