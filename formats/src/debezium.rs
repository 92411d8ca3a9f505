//! The `debezium` format: row change events in Debezium's envelope, with before and after images.

use std::sync::Arc;

use hermod_sdk::{
    ConfigProblems, ConnectorConfig, Message, Operation, Payload, TableEvent, TableEventKind,
    TransformError,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format,
    format::with_plain_payload, json::normalize_text, records::options,
};

/// Debezium's placeholder for an unchanged value that is not available to it.
const UNAVAILABLE_VALUE: &str = "__debezium_unavailable_value";
/// Metadata key that holds Debezium's `source` block.
const SOURCE: &str = "debezium_source";

pub(crate) const FORMAT: Format = Format::new(
    "debezium",
    "Debezium",
    "Row changes in Debezium's JSON envelope, decoded to the same messages that Hermod's CDC sources produce.",
)
.decodes::<DebeziumDecoding>()
.encodes::<DebeziumEncoding>();

/// Configuration for decoding the `debezium` format.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct DebeziumDecoding {
    /// The character encoding of the text, as a WHATWG label. Detected automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
}

/// Configuration for encoding the `debezium` format.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct DebeziumEncoding {}

impl ConnectorConfig for DebeziumDecoding {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Some(name) = &self.encoding {
            options::check_encoding(name, problems);
        }
    }

    fn example() -> Value {
        json!({})
    }
}

impl ConnectorConfig for DebeziumEncoding {
    fn example() -> Value {
        json!({})
    }
}

impl DecoderConfig for DebeziumDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        Arc::new(self)
    }
}

impl EncoderConfig for DebeziumEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        Arc::new(self)
    }
}

impl Decoder for DebeziumDecoding {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        if message.payload.is_absent() {
            return out.push(tombstone(message));
        }
        let mut payload = normalize_text(message, self.encoding.as_deref())?.payload;
        let document = payload.value_mut();
        let document = document.map_err(|error| TransformError::new(error.to_string()))?;
        let has_schema = document.get("schema").is_some();
        let envelope = match document.get_mut("payload") {
            Some(inner) if has_schema => inner,
            _ => document,
        };
        let operation = match envelope.get("op").and_then(Value::as_str) {
            Some("c") => Operation::Create,
            Some("u") => Operation::Update,
            Some("d") => Operation::Delete,
            Some("r") => Operation::Snapshot,
            Some("t" | "m") => Operation::Event,
            _ => {
                let reason = "invalid Debezium change event: `op` must be one of c, u, d, r, t, m";
                return Err(TransformError::new(reason));
            }
        };
        let mut change = message.clone();
        change.operation = operation;
        let mut source = envelope
            .get_mut("source")
            .map(Value::take)
            .unwrap_or_default();
        set_origin(&mut change, &source);
        change.event_time_ms = source["ts_ms"]
            .as_i64()
            .or_else(|| envelope["ts_ms"].as_i64())
            .or(change.event_time_ms);
        if let Some(fields) = source.as_object_mut().filter(|fields| !fields.is_empty()) {
            change
                .metadata
                .set(SOURCE, Value::Object(std::mem::take(fields)).to_string());
        }
        if envelope["op"] == "t" {
            change.payload = Payload::absent();
            change = change.with_table_event(TableEvent::truncate(false, false));
        } else if envelope["op"] == "m" {
            change.payload = envelope["message"].take().into();
        } else {
            let before = row_image(envelope["before"].take())?;
            let after = row_image(envelope["after"].take())?;
            change.payload = after.map_or_else(Payload::absent, Into::into);
            change.before = before.map(|before| Payload::from(before).bytes());
        }
        out.push(change)
    }

    fn takes_changes(&self) -> bool {
        true
    }
}

/// Sets the message's database, schema and table from the `source` block.
fn set_origin(message: &mut Message, source: &Value) {
    let text = |name: &str| source[name].as_str().map(Into::into);
    if let Some(database) = text("db") {
        message.database = database;
    }
    if let Some(schema) = text("schema") {
        message.schema = schema;
    }
    if let Some(table) = text("table").or_else(|| text("collection")) {
        message.table = table;
    }
}

/// Returns a row image without its unavailable fields, or `None` if there is no row.
fn row_image(row: Value) -> Result<Option<Value>, TransformError> {
    Ok(match row {
        Value::Null => None,
        // MongoDB documents are encoded as JSON strings.
        Value::String(text) => Some(parse_document(&mut Payload::from(text))?),
        Value::Object(mut fields) => {
            fields.retain(|_, value| *value != UNAVAILABLE_VALUE);
            Some(fields.into())
        }
        other => Some(other),
    })
}

/// Converts a tombstone to a delete, because it may be all that remains in a compacted topic. The
/// key identifies the row, and the topic name ends with the schema and table.
fn tombstone(message: &Message) -> Message {
    let mut deletion = message.clone();
    let key = message.key.clone().map(Payload::from);
    let key = key.and_then(|mut key| parse_document(&mut key).ok());
    let Some(Value::Object(mut key)) = key.filter(|_| message.table_event().is_none()) else {
        return deletion;
    };
    if key.contains_key("schema")
        && let Some(Value::Object(inner)) = key.get_mut("payload").map(Value::take)
    {
        key = inner;
    }
    deletion.operation = Operation::Delete;
    deletion.before = Some(Value::Object(key).to_string().into());
    if let [_, .., schema, table] = *message.table.split('.').collect::<Vec<_>>() {
        deletion.schema = schema.into();
        deletion.table = table.into();
    }
    deletion
}

impl Encoder for DebeziumEncoding {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let op = match (
            message.table_event().map(TableEvent::kind),
            message.operation,
        ) {
            (Some(TableEventKind::Truncate), _) => "t",
            // Debezium has no such event: each change carries its own columns.
            (Some(_), _) => return Ok(message),
            (None, Operation::Create | Operation::Event) => "c",
            (None, Operation::Update) => "u",
            (None, Operation::Delete) => "d",
            (None, Operation::Snapshot) => "r",
        };
        let mut row = match op {
            _ if message.payload.is_absent() => Value::Null,
            _ => parse_document(&mut message.payload)?,
        };
        let mut before = match &message.before {
            Some(before) => parse_document(&mut Payload::from(before.clone()))?,
            None => Value::Null,
        };
        if op == "d" {
            let deleted_row = std::mem::take(&mut row);
            if before.is_null() {
                before = deleted_row;
            }
        }
        if let (Some(typed_row), Value::Object(fields)) = (message.row(), &mut row) {
            let columns = typed_row.shape().columns();
            for index in typed_row.unchanged() {
                if let Some(column) = columns.get(usize::from(*index)) {
                    fields.insert(column.name.to_string(), UNAVAILABLE_VALUE.into());
                }
            }
        }
        let envelope = json!({
            "before": before,
            "after": row,
            "source": source_block(&message),
            "op": op,
            "ts_ms": message.ingest_time_ms,
            "transaction": null,
        });
        Ok(with_plain_payload(message, envelope, "application/json"))
    }

    fn takes_changes(&self) -> bool {
        true
    }
}

fn parse_document(payload: &mut Payload) -> Result<Value, TransformError> {
    let value = payload.value().cloned();
    value.map_err(|error| TransformError::new(error.to_string()))
}

/// Returns the `source` block of a change, reusing the original if the message came from Debezium.
fn source_block(message: &Message) -> Value {
    let original = message.metadata.get(SOURCE).map(ToString::to_string);
    if let Some(Ok(original @ Value::Object(_))) =
        original.map(|original| parse_document(&mut Payload::from(original)).map_err(drop))
    {
        return original;
    }
    let mut source = Map::new();
    let is_snapshot = message.operation == Operation::Snapshot;
    source.insert("version".to_owned(), env!("CARGO_PKG_VERSION").into());
    source.insert("connector".to_owned(), "hermod".into());
    source.insert("name".to_owned(), "hermod".into());
    let time = message.event_time_ms.unwrap_or(message.ingest_time_ms);
    source.insert("ts_ms".to_owned(), time.into());
    source.insert("snapshot".to_owned(), is_snapshot.to_string().into());
    for (name, value) in [
        ("db", &message.database),
        ("schema", &message.schema),
        ("table", &message.table),
    ] {
        if !value.is_empty() {
            source.insert(name.to_owned(), value.to_string().into());
        }
    }
    source.into()
}
