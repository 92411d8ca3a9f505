//! Converts documents and change events to messages.
//!
//! Source: "Change Events" in the MongoDB manual.

use std::{collections::HashMap, sync::Arc};

use bson::raw::{RawBsonRef, RawDocument};
use hermod_sdk::{
    Column, ConnectorError, ErrorKind, Message, Operation, RowMetadata, RowSchema, fingerprint,
};
use serde_json::{Value, json};

use super::repair::repair;
use crate::mongodb::{
    error::get_number,
    to_json::{
        BsonJsonMode, column, document_to_json, id_column, value_to_json as spelled,
        value_to_string,
    },
};

/// Maximum number of cached row schemas, since documents can vary without limit (I9).
const CACHED_SCHEMAS_MAX: usize = 1000;

/// Metadata key that marks an update whose document was deleted before it could be looked up.
const DOCUMENT_GONE_KEY: &str = "document_gone";
/// Metadata key for the fields that an update set and removed.
const CHANGED_FIELDS_KEY: &str = "changed_fields";

/// A decoded change event.
#[derive(Debug)]
pub(crate) enum MongodbChangeEvent {
    Message(Box<Message>),
    /// The collection was dropped or renamed.
    CollectionGone(String),
    /// An event that does not concern a document.
    Other,
}

/// Converts documents to messages.
#[derive(Debug)]
pub(crate) struct MongodbMessageConverter {
    pub(crate) json_mode: BsonJsonMode,
    schemas: HashMap<Vec<Column>, Arc<RowSchema>>,
}

impl MongodbMessageConverter {
    pub(crate) fn new(is_extended: bool) -> Self {
        let json_mode = if is_extended {
            BsonJsonMode::Extended
        } else {
            BsonJsonMode::Plain
        };
        Self {
            json_mode,
            schemas: HashMap::new(),
        }
    }

    /// Converts a snapshot document to a message, or to a dead letter (I13).
    pub(crate) fn convert_document(
        &mut self,
        database: &str,
        collection: &str,
        document: &RawDocument,
    ) -> Message {
        self.try_convert_document(database, collection, document)
            .unwrap_or_else(|error| {
                let repaired = repair(document).and_then(|repaired| {
                    let message = self
                        .try_convert_document(database, collection, &repaired.document)
                        .ok()?;
                    Some(with_defect(message, &repaired.defect))
                });
                repaired.unwrap_or_else(|| malformed(collection, document, &error))
            })
    }

    /// Converts a change event to a message, or to a dead letter (I13).
    pub(crate) fn convert_event(
        &mut self,
        collection: &str,
        event: &RawDocument,
    ) -> MongodbChangeEvent {
        self.try_convert_event(event).unwrap_or_else(|error| {
            let repaired = repair(event).and_then(|repaired| {
                match self.try_convert_event(&repaired.document) {
                    Ok(MongodbChangeEvent::Message(message)) => {
                        Some(with_defect(*message, &repaired.defect))
                    }
                    _ => None,
                }
            });
            let message = repaired.unwrap_or_else(|| malformed(collection, event, &error));
            MongodbChangeEvent::Message(Box::new(message))
        })
    }

    fn try_convert_document(
        &mut self,
        database: &str,
        collection: &str,
        document: &RawDocument,
    ) -> Result<Message, ConnectorError> {
        let id = document.get("_id").map_err(invalid_bson_error)?;
        let id = id.ok_or_else(|| missing_field_error("`_id`"))?;
        let key = value_to_string(id).map_err(invalid_bson_error)?;
        let mut message = Message::new(format!("{collection}/{key}"), self.payload(document)?)
            .with_operation(Operation::Snapshot)
            .with_table(collection)
            .with_key(key)
            .with_row(self.row(id, Some(document))?);
        message.database = database.into();
        Ok(message)
    }

    fn try_convert_event(
        &mut self,
        event: &RawDocument,
    ) -> Result<MongodbChangeEvent, ConnectorError> {
        let kind = event.get_str("operationType").map_err(invalid_bson_error)?;
        let operation = match kind {
            "insert" => Operation::Create,
            "update" | "replace" => Operation::Update,
            "delete" => Operation::Delete,
            "drop" | "rename" | "dropDatabase" => {
                return Ok(MongodbChangeEvent::CollectionGone(kind.to_owned()));
            }
            _ => return Ok(MongodbChangeEvent::Other),
        };
        let document_key = event
            .get_document("documentKey")
            .map_err(invalid_bson_error)?;
        let id = document_key.get("_id").map_err(invalid_bson_error)?;
        let id = id.ok_or_else(|| missing_field_error("`documentKey._id`"))?;
        let before = event.get_document("fullDocumentBeforeChange").ok();
        let after = event.get_document("fullDocument").ok();
        let is_gone = operation == Operation::Update && after.is_none();
        let document = match operation {
            Operation::Delete => before.unwrap_or(document_key),
            _ => after.unwrap_or(document_key),
        };
        let payload = self.payload(document)?;
        let token = event.get_document("_id").map_err(invalid_bson_error)?;
        let event_id = token.get("_data").map_err(invalid_bson_error)?;
        let event_id = event_id.ok_or_else(|| missing_field_error("`_id._data`"))?;
        let mut message = Message::new(
            value_to_string(event_id).map_err(invalid_bson_error)?,
            payload,
        )
        .with_operation(operation)
        .with_key(value_to_string(id).map_err(invalid_bson_error)?)
        .with_row(self.row(id, (!is_gone).then_some(document))?);
        message.before = match operation {
            Operation::Delete => Some(message.payload.bytes()),
            _ => before
                .map(|before| self.payload(before))
                .transpose()?
                .map(Into::into),
        };
        if let Ok(namespace) = event.get_document("ns") {
            message.database = namespace.get_str("db").unwrap_or_default().into();
            message.table = namespace.get_str("coll").unwrap_or_default().into();
        }
        message.event_time_ms = time_ms(event);
        if is_gone {
            message.metadata.set(DOCUMENT_GONE_KEY, "true");
            message.metadata.set(CHANGED_FIELDS_KEY, self.delta(event)?);
        }
        Ok(MongodbChangeEvent::Message(Box::new(message)))
    }

    fn payload(&self, document: &RawDocument) -> Result<String, ConnectorError> {
        let fields = document_to_json(document, self.json_mode).map_err(invalid_bson_error)?;
        Ok(Value::Object(fields).to_string())
    }

    /// Builds the row schema of a whole document or, without one, of its ID alone.
    fn row(
        &mut self,
        id: RawBsonRef<'_>,
        document: Option<&RawDocument>,
    ) -> Result<RowMetadata, ConnectorError> {
        let mut key = id_column(id);
        key.dynamic = document.is_some();
        let mut columns = vec![key];
        for element in document.into_iter().flatten() {
            let (name, value) = element.map_err(invalid_bson_error)?;
            if name != "_id" {
                columns.extend(column(name.as_str(), value, self.json_mode));
            }
        }
        if self.schemas.len() >= CACHED_SCHEMAS_MAX {
            self.schemas.clear();
        }
        let schema = self.schemas.entry(columns);
        let schema = schema.or_insert_with_key(|columns| RowSchema::new(columns.clone()));
        Ok(RowMetadata::new(Arc::clone(schema)))
    }

    /// Returns the fields that an update set and removed.
    fn delta(&self, event: &RawDocument) -> Result<String, ConnectorError> {
        let Ok(change) = event.get_document("updateDescription") else {
            return Ok("{}".to_owned());
        };
        let field = |name: &str| {
            let field = change.get(name).ok().flatten();
            field
                .map(|field| spelled(field, self.json_mode).map_err(invalid_bson_error))
                .transpose()
        };
        let delta = json!({
            "updated": field("updatedFields")?,
            "removed": field("removedFields")?,
        });
        Ok(delta.to_string())
    }
}

/// Marks the message of a repaired document as unreadable.
fn with_defect(message: Message, defect: &str) -> Message {
    let id = String::from_utf8_lossy(message.key.as_deref().unwrap_or_default());
    let reason = format!(
        "cannot read document `{id}` in `{}`: {defect}",
        message.table
    );
    message.with_unreadable(reason)
}

/// Returns the dead letter for a document or event that cannot be repaired. Its payload is the raw
/// BSON.
fn malformed(collection: &str, document: &RawDocument, error: &ConnectorError) -> Message {
    let key = document.get_document("documentKey").unwrap_or(document);
    let id = key
        .get("_id")
        .ok()
        .flatten()
        .and_then(|id| value_to_string(id).ok());
    let subject = id.map_or_else(|| "a document".to_owned(), |id| format!("document `{id}`"));
    let bytes = document.as_bytes();
    Message::new(
        format!("{collection}/{:016x}", fingerprint(bytes)),
        bytes.to_vec(),
    )
    .with_table(collection)
    .with_unreadable(format!(
        "cannot read {subject} in `{collection}`: {}",
        error.report()
    ))
}

/// Returns the time of a change. Newer servers provide millisecond precision.
fn time_ms(event: &RawDocument) -> Option<i64> {
    if let Ok(time) = event.get_datetime("wallTime") {
        return Some(time.timestamp_millis());
    }
    let time = event.get_timestamp("clusterTime").ok()?;
    Some(i64::from(time.time) * 1000)
}

/// Returns the fragment number of a split event and the total number of fragments.
pub(crate) fn fragment(event: &RawDocument) -> Option<(i64, i64)> {
    let split = event.get_document("splitEvent").ok()?;
    Some((get_number(split, "fragment")?, get_number(split, "of")?))
}

fn missing_field_error(field: &str) -> ConnectorError {
    let message = format!("it has no {field}");
    ConnectorError::new(ErrorKind::Unavailable, message)
}

fn invalid_bson_error(error: bson::error::Error) -> ConnectorError {
    let message = "it is not valid BSON";
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
}
