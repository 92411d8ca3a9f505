//! Converts documents and change events to messages.
//!
//! Source: "Change Events" in the MongoDB manual.

use std::{collections::HashMap, sync::Arc};

use bson::{
    RawDocumentBuf,
    raw::{RawBsonRef, RawDocument, cstr},
};
use hermod_sdk::{
    CaptureMethod, ConnectorError, ErrorKind, Message, Operation, RowMetadata, RowOrigin,
    RowSchema, SourceSystem, Text, fingerprint,
};
use serde_json::json;

use super::config::MongodbSourceConfig;
use crate::{
    DOCUMENT_GONE_KEY,
    mongodb::{
        invalid_text::repair,
        to_json::{
            BsonJsonMode, column, id_column, type_tag, value_to_json, value_to_string,
            write_document,
        },
    },
};

/// Maximum number of cached row schemas, since documents can vary without limit (I9).
const CACHED_SCHEMAS_MAX: usize = 1000;

/// Metadata key for the fields that an update set and removed.
const CHANGED_FIELDS_KEY: &str = "changed_fields";

/// Converts documents to messages.
#[derive(Debug)]
pub(crate) struct MongodbMessageConverter {
    database: Text,
    /// The collection of the previous message, whose name most messages share.
    collection: Text,
    json_mode: BsonJsonMode,
    /// By the names and types of a document's fields.
    schemas: HashMap<Vec<u8>, Arc<RowSchema>>,
    signature: Vec<u8>,
}

impl MongodbMessageConverter {
    pub(crate) fn new(config: &MongodbSourceConfig) -> Self {
        Self {
            database: config.server.database.as_str().into(),
            collection: Text::new(),
            json_mode: BsonJsonMode::new(config.extended_json),
            schemas: HashMap::new(),
            signature: Vec::new(),
        }
    }

    /// Converts a snapshot document to a message, or to a dead letter (I13).
    pub(crate) fn convert_document(&mut self, collection: &str, document: &RawDocument) -> Message {
        let message = self.try_convert_document(collection, document);
        let message = message.unwrap_or_else(|error| {
            let repaired = repair(document).and_then(|repaired| {
                let message = self.try_convert_document(collection, &repaired.document);
                Some(with_defect(message.ok()?, collection, &repaired.defect))
            });
            repaired.unwrap_or_else(|| malformed(collection, document, &error))
        });
        self.with_origin(message, collection)
    }

    /// Converts a change event to a message, or to a dead letter (I13). Returns `None` if it does
    /// not concern a document.
    pub(crate) fn convert_event(&mut self, event: &RawDocument) -> Option<Message> {
        let operation = match event.get_str("operationType").ok()? {
            "insert" => Operation::Create,
            "update" | "replace" => Operation::Update,
            "delete" => Operation::Delete,
            _ => return None,
        };
        let collection = collection_of(event).unwrap_or_default();
        let message = self.try_convert_event(operation, event);
        let message = message.unwrap_or_else(|error| {
            let repaired = repair(event).and_then(|repaired| {
                let message = self.try_convert_event(operation, &repaired.document);
                Some(with_defect(message.ok()?, collection, &repaired.defect))
            });
            repaired.unwrap_or_else(|| malformed(collection, event, &error))
        });
        Some(self.with_origin(message, collection))
    }

    /// Returns the delete for a document that does not exist.
    pub(crate) fn convert_absence(
        &mut self,
        collection: &str,
        id: RawBsonRef<'_>,
    ) -> Result<Message, ConnectorError> {
        let mut key = RawDocumentBuf::new();
        key.append(cstr!("_id"), id);
        let mut message = self.try_convert_document(collection, &key)?;
        (message.operation, message.before) = (Operation::Delete, Some(message.payload.bytes()));
        Ok(self.with_origin(message, collection))
    }

    fn with_origin(&mut self, mut message: Message, collection: &str) -> Message {
        if self.collection != collection {
            self.collection = collection.into();
        }
        (message.database, message.table) = (self.database.clone(), self.collection.clone());
        message
    }

    fn try_convert_document(
        &mut self,
        collection: &str,
        document: &RawDocument,
    ) -> Result<Message, ConnectorError> {
        let id = document.get("_id").map_err(invalid_bson_error)?;
        let id = id.ok_or_else(|| missing_field_error("`_id`"))?;
        let key = value_to_string(id).map_err(invalid_bson_error)?;
        let message_id = [collection, "/", &key].concat();
        Ok(Message::new(message_id, self.payload(document)?)
            .with_operation(Operation::Snapshot)
            .with_key(key)
            .with_row(self.row(id, Some(document))?))
    }

    fn try_convert_event(
        &mut self,
        operation: Operation,
        event: &RawDocument,
    ) -> Result<Message, ConnectorError> {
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
        message.event_time_ms = time_ms(event);
        if is_gone {
            message.metadata.set(DOCUMENT_GONE_KEY, "true");
            message.metadata.set(CHANGED_FIELDS_KEY, self.delta(event)?);
        }
        Ok(message)
    }

    fn payload(&self, document: &RawDocument) -> Result<Vec<u8>, ConnectorError> {
        let mut json = Vec::with_capacity(document.as_bytes().len() * 5 / 4);
        write_document(document, self.json_mode, &mut json).map_err(invalid_bson_error)?;
        Ok(json)
    }

    /// Builds the row schema of a whole document or, without one, of its ID alone.
    fn row(
        &mut self,
        id: RawBsonRef<'_>,
        document: Option<&RawDocument>,
    ) -> Result<RowMetadata, ConnectorError> {
        self.signature.clear();
        self.signature.extend(type_tag(id));
        for element in document.into_iter().flatten() {
            let (name, value) = element.map_err(invalid_bson_error)?;
            self.signature.extend_from_slice(name.as_str().as_bytes());
            self.signature.push(0);
            self.signature.extend(type_tag(value));
        }
        if let Some(schema) = self.schemas.get(&self.signature) {
            return Ok(RowMetadata::new(Arc::clone(schema)));
        }
        let mut key = id_column(id);
        key.dynamic = document.is_some();
        key.ignores_case = matches!(id, RawBsonRef::ObjectId(_));
        let fields = document.into_iter().flatten().filter_map(Result::ok);
        let fields = fields.filter(|(name, _)| name.as_str() != "_id");
        let columns =
            fields.filter_map(|(name, value)| column(name.as_str(), value, self.json_mode));
        let origin = RowOrigin::new(SourceSystem::Mongodb, CaptureMethod::Cdc);
        let schema = RowSchema::with_origin([key].into_iter().chain(columns).collect(), origin);
        if self.schemas.len() >= CACHED_SCHEMAS_MAX {
            self.schemas.clear();
        }
        self.schemas
            .insert(self.signature.clone(), Arc::clone(&schema));
        Ok(RowMetadata::new(schema))
    }

    /// Returns the fields that an update set and removed.
    fn delta(&self, event: &RawDocument) -> Result<String, ConnectorError> {
        let Ok(change) = event.get_document("updateDescription") else {
            return Ok("{}".to_owned());
        };
        let field = |name: &str| {
            let field = change.get(name).ok().flatten();
            field
                .map(|field| value_to_json(field, self.json_mode).map_err(invalid_bson_error))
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
fn with_defect(message: Message, collection: &str, defect: &str) -> Message {
    let id = String::from_utf8_lossy(message.key.as_deref().unwrap_or_default());
    let reason = format!("cannot read document `{id}` in `{collection}`: {defect}");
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

/// Returns the collection that an event concerns.
pub(crate) fn collection_of(event: &RawDocument) -> Option<&str> {
    event.get_document("ns").ok()?.get_str("coll").ok()
}

fn missing_field_error(field: &str) -> ConnectorError {
    let message = format!("it has no {field}");
    ConnectorError::new(ErrorKind::Unavailable, message)
}

fn invalid_bson_error(error: bson::error::Error) -> ConnectorError {
    let message = "it is not valid BSON";
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
}
