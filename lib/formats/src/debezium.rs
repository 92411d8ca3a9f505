//! The `debezium` format: row change events in Debezium's envelope, with before and after images.

pub(crate) mod avro_schema;
pub(crate) mod connect;
mod embedded_schema;

use std::sync::Arc;

use hermod_sdk::{
    CaptureMethod, ConfigProblems, ConnectorConfig, Message, Operation, Payload, RowOrigin,
    SourceSystem, TableEvent, TableEventKind, TransformError,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format,
    format::with_plain_payload, json::normalize_text, records::options,
};
use connect::{ConnectRow, UNAVAILABLE_VALUE, is_unavailable};

hermod_sdk::view! {
    /// A change event, or a key. With `schema`, its content is in `payload`.
    struct ChangeEnvelope<'a> {
        schema: Option<&'a Value>,
        op: &'a str,
        ts_ms: &'a Value,
        before: &'a Value,
        after: &'a Value,
        source: &'a Value,
    }
}

hermod_sdk::view! {
    /// The `source` block of a change event.
    struct ChangeSource<'a> {
        connector: Option<&'a str>,
        ts_ms: &'a Value,
    }
}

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
pub struct DebeziumEncoding {
    /// Whether to wrap each change in `schema` and `payload`, as Kafka Connect's JSON converter
    /// does. Dates, times and decimals are then written as Debezium writes them by default.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub include_schema: bool,
}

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
        let key = ChangeKey::from_json(message);
        if message.payload.is_absent() {
            return out.push(tombstone(message, key)?);
        }
        let mut payload = normalize_text(message, self.encoding.as_deref())?.payload;
        let document = payload.value_mut();
        let document = document.map_err(|error| TransformError::new(error.to_string()))?;
        let schema = ChangeEnvelope::from(&*document).schema();
        let has_schema = schema.is_some();
        let row_type = schema.and_then(ConnectRow::from_envelope);
        let envelope = match document.get_mut("payload") {
            Some(inner) if has_schema => inner,
            _ => document,
        };
        out.push(change(message, envelope, row_type.as_ref(), key.as_ref())?)
    }

    fn takes_changes(&self) -> bool {
        true
    }
}

/// The key of a change event, which names the key columns.
pub(crate) struct ChangeKey {
    pub(crate) fields: Map<String, Value>,
    pub(crate) row_type: Option<Arc<ConnectRow>>,
}

impl ChangeKey {
    /// Reads a key that is a JSON object, with or without a schema.
    pub(crate) fn from_json(message: &Message) -> Option<Self> {
        let key = parse_document(&mut Payload::from(message.key.clone()?));
        let Ok(Value::Object(mut fields)) = key else {
            return None;
        };
        let row_type = ChangeEnvelope::from(&fields)
            .schema()
            .and_then(ConnectRow::from_struct);
        if fields.contains_key("schema")
            && let Some(Value::Object(inner)) = fields.get_mut("payload").map(Value::take)
        {
            fields = inner;
        }
        let row_type = row_type.map(Arc::new);
        Some(Self { fields, row_type })
    }

    fn names(&self) -> Vec<String> {
        self.fields.keys().cloned().collect()
    }
}

/// Converts an envelope to a change. I12: with `row_type`, its values get their declared meaning.
pub(crate) fn change(
    message: &Message,
    envelope: &mut Value,
    row_type: Option<&ConnectRow>,
    key: Option<&ChangeKey>,
) -> Result<Message, TransformError> {
    let stated = ChangeEnvelope::from(&*envelope);
    let is_truncate = stated.op() == "t";
    let emitted_ms = stated.ts_ms().as_i64();
    let operation = match stated.op() {
        "c" => Operation::Create,
        "u" => Operation::Update,
        "d" => Operation::Delete,
        "r" => Operation::Snapshot,
        "t" | "m" => Operation::Event,
        _ => {
            let reason = "invalid Debezium change event: `op` must be one of c, u, d, r, t, m";
            return Err(TransformError::new(reason));
        }
    };
    let mut change = message.clone();
    change.operation = operation;
    let mut source = envelope.get_mut("source").map_or_default(Value::take);
    set_origin(&mut change, &source);
    let origin = stated_origin(&source);
    change.event_time_ms = ChangeSource::from(&source)
        .ts_ms()
        .as_i64()
        .or(emitted_ms)
        .or(change.event_time_ms);
    if let Some(fields) = source.as_object_mut().filter(|fields| !fields.is_empty()) {
        change
            .metadata
            .set(SOURCE, Value::Object(std::mem::take(fields)).to_string());
    }
    if is_truncate {
        change.payload = Payload::absent();
        return Ok(change.with_table_event(TableEvent::truncate(false, false)));
    }
    if operation == Operation::Event {
        change.payload = envelope["message"].take().into();
        return Ok(change);
    }
    let before = RowImage::read(envelope["before"].take(), row_type)?;
    let after = RowImage::read(envelope["after"].take(), row_type)?;
    if let Some(row_type) = row_type {
        let key = key.map_or_default(ChangeKey::names);
        let row = row_type.describe(&key, &after.unavailable, origin);
        let image = if after.row.is_some() { &after } else { &before };
        change.set_row(Some(row.with_json_nulls(image.json_nulls.iter().copied())));
        if key.is_empty() && after.row.is_some() {
            change.set_before_json_nulls(&before.json_nulls);
        }
    }
    change.payload = after.row.map_or_else(Payload::absent, Into::into);
    change.before = before.row.map(|before| Payload::from(before).bytes());
    Ok(change)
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

/// Returns the origin of a change, if its `source` block names a database.
fn stated_origin(source: &Value) -> Option<RowOrigin> {
    let system = match ChangeSource::from(source).connector()? {
        "hermod" => return None,
        "postgresql" => SourceSystem::Postgres,
        "mysql" | "mariadb" => SourceSystem::Mysql,
        _ => SourceSystem::Other,
    };
    Some(RowOrigin::new(system, CaptureMethod::Relayed))
}

/// The old or the new row of a change.
#[derive(Default)]
struct RowImage {
    /// The row without its unavailable fields, or `None` if there is no row.
    row: Option<Value>,
    unavailable: Vec<String>,
    json_nulls: Vec<u16>,
}

impl RowImage {
    fn read(row: Value, row_type: Option<&ConnectRow>) -> Result<Self, TransformError> {
        let mut image = Self::default();
        image.row = match row {
            Value::Null => None,
            // MongoDB documents are encoded as JSON strings.
            Value::String(text) => Some(parse_document(&mut Payload::from(text))?),
            Value::Object(mut fields) => {
                fields.retain(|name, value| {
                    let is_missing = is_unavailable(value);
                    image.unavailable.extend(is_missing.then(|| name.clone()));
                    !is_missing
                });
                if let Some(row_type) = row_type {
                    image.json_nulls = row_type.convert(&mut fields)?;
                }
                Some(fields.into())
            }
            other => Some(other),
        };
        Ok(image)
    }
}

/// Converts a tombstone to a delete, because it may be all that remains in a compacted topic. The
/// key identifies the row, and the topic name ends with the schema and table.
pub(crate) fn tombstone(
    message: &Message,
    key: Option<ChangeKey>,
) -> Result<Message, TransformError> {
    let mut deletion = message.clone();
    let Some(mut key) = key.filter(|_| message.table_event().is_none()) else {
        return Ok(deletion);
    };
    if let Some(row_type) = &key.row_type {
        row_type.convert(&mut key.fields)?;
        deletion.set_row(Some(row_type.describe(&key.names(), &[], None)));
    }
    deletion.operation = Operation::Delete;
    deletion.before = Some(Value::Object(key.fields).to_string().into());
    if let [_, .., schema, table] = *message.table.split('.').collect::<Vec<_>>() {
        deletion.schema = schema.into();
        deletion.table = table.into();
    }
    Ok(deletion)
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
            for name in typed_row.unchanged_names() {
                fields.insert(name.to_owned(), UNAVAILABLE_VALUE.into());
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
        let document = if self.include_schema {
            embedded_schema::embed(envelope, message.row().map(|row| &**row.shape()))?
        } else {
            envelope
        };
        Ok(with_plain_payload(message, document, "application/json"))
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
