//! Documents and their changes as messages.
//!
//! Source: the page "Change Events" of MongoDB's manual.

use std::{collections::HashMap, sync::Arc};

use bson::raw::{RawBsonRef, RawDocument};
use hermod_sdk::{Column, ConnectorError, ErrorKind, Message, Operation, Row, Shape, fingerprint};
use serde_json::{Value, json};

use super::repair::repair;
use crate::mongodb::{
    failure::number,
    spelled::{Spelling, column, id_column, json as spelled, object, text},
};

/// How many shapes are remembered: documents may be as different as they like (I9).
const SHAPES_MAX: usize = 1000;

/// Says under which name stands that a changed document was gone before it could be read.
const GONE: &str = "document_gone";
/// Says under which name stands what a change has changed.
const CHANGED: &str = "changed_fields";

/// What a change tells of.
#[derive(Debug)]
pub(super) enum Event {
    Message(Box<Message>),
    /// The collection itself is gone, or has another name.
    Vanished(String),
    /// Nothing of a document.
    Other,
}

/// Makes messages of documents.
#[derive(Debug)]
pub(super) struct Maker {
    pub(super) spelling: Spelling,
    shapes: HashMap<Vec<Column>, Arc<Shape>>,
}

impl Maker {
    pub(super) fn new(is_extended: bool) -> Self {
        let spelling = if is_extended {
            Spelling::Extended
        } else {
            Spelling::Plain
        };
        Self {
            spelling,
            shapes: HashMap::new(),
        }
    }

    /// Makes the message of a document in a snapshot, or its dead letter (I13).
    pub(super) fn copied(&mut self, origin: (&str, &str), document: &RawDocument) -> Message {
        self.copied_exactly(origin, document)
            .unwrap_or_else(|error| {
                let repaired = repair(document).and_then(|repaired| {
                    let message = self.copied_exactly(origin, &repaired.document).ok()?;
                    Some(with_defect(message, &repaired.defect))
                });
                repaired.unwrap_or_else(|| malformed(origin.1, document, &error))
            })
    }

    /// Makes the message of a change event, or its dead letter (I13).
    pub(super) fn changed(&mut self, collection: &str, event: &RawDocument) -> Event {
        self.changed_exactly(event).unwrap_or_else(|error| {
            let repaired =
                repair(event).and_then(|repaired| match self.changed_exactly(&repaired.document) {
                    Ok(Event::Message(message)) => Some(with_defect(*message, &repaired.defect)),
                    _ => None,
                });
            let message = repaired.unwrap_or_else(|| malformed(collection, event, &error));
            Event::Message(Box::new(message))
        })
    }

    fn copied_exactly(
        &mut self,
        (database, collection): (&str, &str),
        document: &RawDocument,
    ) -> Result<Message, ConnectorError> {
        let id = document.get("_id").map_err(unreadable)?;
        let id = id.ok_or_else(|| missing("`_id`"))?;
        let key = text(id).map_err(unreadable)?;
        let mut message = Message::new(format!("{collection}/{key}"), self.payload(document)?)
            .with_operation(Operation::Snapshot)
            .with_table(collection)
            .with_key(key)
            .with_row(self.row(id, document)?);
        message.database = database.into();
        Ok(message)
    }

    fn changed_exactly(&mut self, event: &RawDocument) -> Result<Event, ConnectorError> {
        let kind = event.get_str("operationType").map_err(unreadable)?;
        let operation = match kind {
            "insert" => Operation::Create,
            "update" | "replace" => Operation::Update,
            "delete" => Operation::Delete,
            "drop" | "rename" | "dropDatabase" => return Ok(Event::Vanished(kind.to_owned())),
            _ => return Ok(Event::Other),
        };
        let known = event.get_document("documentKey").map_err(unreadable)?;
        let id = known.get("_id").map_err(unreadable)?;
        let id = id.ok_or_else(|| missing("`documentKey._id`"))?;
        let before = event.get_document("fullDocumentBeforeChange").ok();
        let after = event.get_document("fullDocument").ok();
        let is_gone = operation == Operation::Update && after.is_none();
        let document = match operation {
            Operation::Delete => before.unwrap_or(known),
            _ => after.unwrap_or(known),
        };
        let payload = self.payload(document)?;
        let token = event.get_document("_id").map_err(unreadable)?;
        let number_of_event = token.get("_data").map_err(unreadable)?;
        let number_of_event = number_of_event.ok_or_else(|| missing("`_id._data`"))?;
        let mut message = Message::new(text(number_of_event).map_err(unreadable)?, payload)
            .with_operation(operation)
            .with_key(text(id).map_err(unreadable)?)
            .with_row(self.row(id, document)?);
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
            message.metadata.set(GONE, "true");
            message.metadata.set(CHANGED, self.delta(event)?);
        }
        Ok(Event::Message(Box::new(message)))
    }

    fn payload(&self, document: &RawDocument) -> Result<String, ConnectorError> {
        let fields = object(document, self.spelling).map_err(unreadable)?;
        Ok(Value::Object(fields).to_string())
    }

    /// Says what the fields are whose JSON does not tell.
    fn row(&mut self, id: RawBsonRef<'_>, document: &RawDocument) -> Result<Row, ConnectorError> {
        let mut columns = vec![id_column(id)];
        if self.spelling == Spelling::Plain {
            for element in document {
                let (name, value) = element.map_err(unreadable)?;
                columns.extend(column(name.as_str(), value).filter(|_| name != "_id"));
            }
        }
        if self.shapes.len() >= SHAPES_MAX {
            self.shapes.clear();
        }
        let shape = self.shapes.entry(columns);
        let shape = shape.or_insert_with_key(|columns| Shape::new(columns.clone()));
        Ok(Row::new(Arc::clone(shape)))
    }

    /// Returns what a change has set and removed.
    fn delta(&self, event: &RawDocument) -> Result<String, ConnectorError> {
        let Ok(change) = event.get_document("updateDescription") else {
            return Ok("{}".to_owned());
        };
        let part = |name: &str| {
            let part = change.get(name).ok().flatten();
            part.map(|part| spelled(part, self.spelling).map_err(unreadable))
                .transpose()
        };
        let delta = json!({
            "updated": part("updatedFields")?,
            "removed": part("removedFields")?,
        });
        Ok(delta.to_string())
    }
}

/// Marks the message of a repaired document.
fn with_defect(message: Message, defect: &str) -> Message {
    let id = String::from_utf8_lossy(message.key.as_deref().unwrap_or_default());
    let reason = format!(
        "document `{id}` of `{}` cannot be read: {defect}",
        message.table
    );
    message.with_unreadable(reason)
}

/// Returns the dead letter of a document or event that cannot be repaired. Its payload is the BSON.
fn malformed(collection: &str, document: &RawDocument, error: &ConnectorError) -> Message {
    let key = document.get_document("documentKey").unwrap_or(document);
    let id = key.get("_id").ok().flatten().and_then(|id| text(id).ok());
    let named = id.map_or_else(|| "a document".to_owned(), |id| format!("document `{id}`"));
    let bytes = document.as_bytes();
    Message::new(
        format!("{collection}/{:016x}", fingerprint(bytes)),
        bytes.to_vec(),
    )
    .with_table(collection)
    .with_unreadable(format!(
        "{named} of `{collection}` cannot be read: {}",
        error.report()
    ))
}

/// Returns when a change happened: newer servers know it to the millisecond.
fn time_ms(event: &RawDocument) -> Option<i64> {
    if let Ok(time) = event.get_datetime("wallTime") {
        return Some(time.timestamp_millis());
    }
    let time = event.get_timestamp("clusterTime").ok()?;
    Some(i64::from(time.time) * 1000)
}

/// Returns the number of a part of a large event, with how many there are.
pub(super) fn fragment(event: &RawDocument) -> Option<(i64, i64)> {
    let part = event.get_document("splitEvent").ok()?;
    Some((number(part, "fragment")?, number(part, "of")?))
}

fn missing(what: &str) -> ConnectorError {
    let message = format!("it has no {what}");
    ConnectorError::new(ErrorKind::Unavailable, message)
}

fn unreadable(error: bson::error::Error) -> ConnectorError {
    let message = "it is not valid BSON";
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
}
