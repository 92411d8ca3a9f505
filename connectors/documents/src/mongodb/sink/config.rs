//! Configuration for the `mongodb` sink.

use hermod_connectors_kit::text::interpolation::MessageTextTemplate;
use hermod_connectors_kit::value::UnsupportedValuePolicy;
use hermod_sdk::{ConfigProblems, ConnectorConfig, ConnectorError, OutputFormat};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::name;
use crate::mongodb::{
    client::{MongodbClient, MongodbMembers},
    config::MongodbServer,
};

/// How existing documents are treated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MongodbOperation {
    /// A message replaces the document with the same ID, and a delete removes it.
    #[default]
    Upsert,
    /// Each message is inserted as a new document.
    Insert,
}

/// How a message is laid out in its document.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "MongodbDocument")]
pub enum MongodbDocumentLayout {
    /// Each field of the payload becomes a field of the document.
    #[default]
    Fields,
    /// The payload is stored in the `data` field, as a string, or as binary data if it is not valid
    /// UTF-8.
    Text,
}

/// The type of document IDs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MongodbIdType {
    /// The type of the key columns if the source provides it, otherwise a string.
    #[default]
    Auto,
    /// A string.
    Text,
    /// An integer.
    Number,
    /// A MongoDB ObjectId, written as 24 hexadecimal digits.
    ObjectId,
}

/// Configuration for the `mongodb` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct MongodbSinkConfig {
    /// The servers and credentials.
    #[serde(flatten)]
    pub server: MongodbServer,
    /// The collection to write to. The placeholders `{table}`, `{schema}`, `{database}`,
    /// `{operation}` and `{key}` are replaced with the message's values, `{payload.NAME}` with a
    /// payload field, and `{yyyy.MM}` with the month of its timestamp.
    #[serde(default = "default_collection")]
    #[schemars(example = &"orders")]
    pub collection: String,
    /// `upsert` keeps the latest state of each document: a message replaces the document with the
    /// same ID, and a delete removes it. `insert` adds one document per message, as needed for an
    /// audit trail.
    #[serde(default)]
    pub operation: MongodbOperation,
    /// The document ID (`_id`). Supports the same placeholders as `collection`, plus `{id}` for the
    /// message ID. Defaults to the key for table rows, the payload's `_id` if it has one, and the
    /// message ID otherwise. With `operation: insert`, the default is derived from the workflow and
    /// the message's sequence number in its log.
    #[serde(default)]
    #[schemars(example = "{payload.customer}")]
    pub id: Option<String>,
    /// Whether the rows of several source tables are meant to share a collection under their keys, as
    /// shards do. Otherwise, such tables are marked as diverged.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub merge_tables: bool,
    /// The type of document IDs: `text`, `number`, `object_id`, or `auto` to use the type of the
    /// key columns and fall back to a string.
    #[serde(default)]
    pub id_type: MongodbIdType,
    /// How a message is laid out in its document: `fields` turns each payload field into a document
    /// field, and `text` stores any payload in the `data` field.
    #[serde(default)]
    pub document: MongodbDocumentLayout,
    /// How each message is encoded: `payload` writes the payload, which must be a JSON object
    /// unless `document` is `text`; `json` writes the whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// Whether to interpret objects such as `{"$oid": "…"}` and `{"$date": "…"}` as MongoDB
    /// Extended JSON.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub extended_json: bool,
    /// How to handle a number with more than 34 digits, or a timestamp that is finer than
    /// milliseconds: `reject` makes the row a dead letter, `set_null` writes null, and `coerce` drops
    /// the excess digits. By default, such a timestamp is coerced and such a number is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub on_unsupported_value: Option<UnsupportedValuePolicy>,
}

fn default_collection() -> String {
    "{table}".to_owned()
}

impl MongodbSinkConfig {
    /// Creates a configuration with default values, which writes each source table to a collection
    /// of the same name.
    pub fn new(server: MongodbServer) -> Self {
        Self {
            server,
            collection: default_collection(),
            operation: MongodbOperation::default(),
            id: None,
            merge_tables: false,
            id_type: MongodbIdType::default(),
            document: MongodbDocumentLayout::default(),
            format: OutputFormat::default(),
            extended_json: false,
            on_unsupported_value: None,
        }
    }

    /// Returns whether each collection mirrors a table, and is truncated before its snapshots.
    pub(super) fn is_table_copy(&self) -> bool {
        self.operation == MongodbOperation::Upsert
            && self.id.is_none()
            && !self.merge_tables
            && name::parse(&self.collection).is_ok_and(|name| name.depends_only_on_table())
    }

    pub(super) async fn connect(&self) -> Result<MongodbClient, ConnectorError> {
        MongodbClient::open(&self.server.connect_options()?, MongodbMembers::Primary).await
    }
}

impl ConnectorConfig for MongodbSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.server.check(problems);
        if let Err(message) = name::parse(&self.collection) {
            problems.add("/collection", message);
        }
        match self
            .id
            .as_deref()
            .map(MessageTextTemplate::parse)
            .transpose()
        {
            Ok(Some(id)) if id.has_time() => {
                let message = "must not contain a time placeholder, because later messages for the same \
                     record would create a new document";
                problems.add("/id", message);
            }
            Ok(Some(id)) if id.fixed().is_some() => {
                let message = "is the same for every message. Include `{key}` or `{payload.NAME}`";
                problems.add("/id", message);
            }
            Ok(Some(id)) if self.operation == MongodbOperation::Insert && !id.has_id() => {
                let message = "must contain `{id}` with `operation: insert`, because a second message with \
                 the same ID is treated as a duplicate";
                problems.add("/id", message);
            }
            Ok(None) if self.operation == MongodbOperation::Insert => {
                if !matches!(self.id_type, MongodbIdType::Auto | MongodbIdType::Text) {
                    problems.add(
                        "/id_type",
                        "generated IDs are strings with `operation: insert`. Set `id` to use another type",
                    );
                }
            }
            Ok(_) => {}
            Err(message) => problems.add("/id", message),
        }
        if self.extended_json && self.document == MongodbDocumentLayout::Text {
            let message = "has no effect with `document: text`";
            problems.add("/extended_json", message);
        }
    }

    fn example() -> Value {
        json!({
            "host": "db.example.com",
            "user": "hermod",
            "password": "${env:MONGODB_PASSWORD}",
            "database": "shop",
            "collection": "{table}",
        })
    }
}
