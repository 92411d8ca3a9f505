import type { Json, JsonObject } from "../../../format/exact";
import { workflowText } from "../../../text/workflows";
import { bundle, type Named } from "../catalog";

const words = workflowText.template;

/** What one end of a template may be. */
export interface Choice {
  /** Kinds of sources or of sinks, the usual one first. */
  readonly kinds: readonly string[];
  /** What is filled in already; `id` is that of the workflow. */
  readonly given?: (id: string) => JsonObject;
  /** Fields that are asked for beside the usual ones of its kind. */
  readonly asked?: readonly string[];
}

/** A workflow from one system to another, whose ends are filled in and checked. */
export interface CopyTemplate {
  readonly key: string;
  readonly title: string;
  readonly hint: string;
  readonly name: string;
  readonly source: Choice;
  readonly sink: Choice;
}

const DATABASES = ["postgres", "mysql", "sqlite", "yugabyte"];
const BROKERS = ["kafka", "nats", "redis", "rabbitmq_queue", "mqtt"];

const CHANGES: Choice = { kinds: ["postgres_cdc", "mysql_cdc"] };
const WEBHOOK: Choice = { kinds: ["webhook"], given: (path) => ({ path }), asked: ["secret"] };
const BROKER: Choice = { kinds: BROKERS };
/** For messages that come from no table. */
const TABLE: Choice = {
  kinds: DATABASES,
  given: (id) => ({ table: id.replaceAll("-", "_") }),
  asked: ["table"],
};
/** The whole message: it has to say which table it is of, and what was done. */
const WHOLE = { format: "json" };

const fileOf = (id: string) => ({ filename: `data/${id}.ndjson` });

function copy(key: keyof typeof words.copies, name: string, source: Choice, sink: Choice): CopyTemplate {
  return { key, ...words.copies[key], name, source, sink };
}

export const COPIES: readonly CopyTemplate[] = [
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

/** An end of the workflow as it was filled in. */
export interface End {
  readonly type: string;
  readonly config: JsonObject;
}

/** The bundle that is made of what was said. */
export const copyBundle = (workflow: Named, source: End, sink: End): Json =>
  bundle(workflow, { ...source }, { ...sink });

/** An end of which at least the kind is chosen. */
export interface Chosen {
  readonly type: string;
  /** Absent until somebody has changed something of it. */
  readonly config?: JsonObject;
}

/** An end as it stands: as its template fills it in, or as it was changed. */
export const filled = ({ type, config }: Chosen, { given }: Choice, id: string): End => ({
  type,
  config: config ?? given?.(id) ?? {},
});
