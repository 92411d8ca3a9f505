//! Translates a message into a change to a document.

use bson::{
    Binary,
    raw::{RawBson, RawDocumentBuf, cstr},
    spec::BinarySubtype,
};
use hermod_connectors_kit::{
    text::interpolation::{MessageTextTemplate, TemplateMessageContext, key},
    value::UnsupportedValuePolicy,
};
use hermod_sdk::{
    Message, Operation, OutputFormat, Payload, RowSchema, SinkRecord, TargetRowId, Text,
};
use serde_json::{Map, Value};

use super::{
    config::{MongodbDocumentLayout, MongodbIdType, MongodbOperation, MongodbSinkConfig},
    name,
};
use crate::mongodb::value;

/// The action to apply to a document.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum DocumentAction {
    /// Writes the document, replacing an existing one unless the sink is insert-only.
    Put(RawDocumentBuf),
    Delete,
}

/// The change that a message makes to a document.
#[derive(Clone, Debug)]
pub(crate) struct MongodbChange<'a> {
    pub(crate) collection: Text,
    pub(crate) id: RawBson,
    /// Whether the ID is built from a row's key and its column types.
    pub(crate) has_typed_id: bool,
    /// The ID that versions before 0.3.0 gave the document, if it is another.
    pub(crate) legacy_id: Option<RawBson>,
    /// Whether the row did not exist before.
    pub(crate) is_new: bool,
    pub(crate) action: DocumentAction,
    /// Unchanged fields whose values the message does not include.
    pub(crate) unchanged: Vec<&'a str>,
    /// What has happened to each value that was replaced.
    pub(crate) replaced: Vec<String>,
}

/// The settings for mapping messages to documents.
#[derive(Clone, Debug)]
pub(crate) struct MongodbDocumentMapper {
    pub(crate) collection: MessageTextTemplate,
    id: Option<MessageTextTemplate>,
    pub(crate) id_type: MongodbIdType,
    operation: MongodbOperation,
    layout: MongodbDocumentLayout,
    pub(crate) format: OutputFormat,
    extended_json: bool,
    on_unsupported_value: Option<UnsupportedValuePolicy>,
}

impl MongodbDocumentMapper {
    pub(crate) fn from_config(config: &MongodbSinkConfig) -> Result<Self, String> {
        Ok(Self {
            collection: name::parse(&config.collection)?,
            id: config
                .id
                .as_deref()
                .map(MessageTextTemplate::parse)
                .transpose()?,
            id_type: config.id_type,
            operation: config.operation,
            layout: config.document,
            format: config.format,
            extended_json: config.extended_json,
            on_unsupported_value: config.on_unsupported_value,
        })
    }

    pub(crate) fn is_insert_only(&self) -> bool {
        self.operation == MongodbOperation::Insert
    }

    /// Returns whether messages that are not rows are stored under their message IDs.
    pub(crate) fn uses_message_ids(&self) -> bool {
        let is_text = matches!(self.id_type, MongodbIdType::Auto | MongodbIdType::Text);
        is_text && self.id.is_none() && !self.is_insert_only()
    }

    /// Returns the collection of a row if its key alone identifies it there.
    pub(crate) fn keyed_collection(&self, row: &Message) -> Option<Text> {
        let collection = name::render(&self.collection, &TemplateMessageContext::new(row, None));
        collection
            .ok()
            .filter(|_| self.id.is_none() && !self.is_insert_only())
    }

    /// Returns the collection that gets all rows of a message's table, if there is one.
    pub(crate) fn table_collection(&self, row: &Message) -> Option<Text> {
        let template = Some(&self.collection).filter(|name| name.depends_only_on_table())?;
        name::render(template, &TemplateMessageContext::new(row, None)).ok()
    }

    /// Returns the change for a message, or the reason it is invalid. `stream` names the log stream
    /// that assigned its sequence number.
    pub(crate) fn change<'a>(
        &self,
        stream: &str,
        record: &'a SinkRecord,
    ) -> Result<MongodbChange<'a>, String> {
        let message = &record.message;
        let context = TemplateMessageContext::new(message, None);
        let collection = name::render(&self.collection, &context)?;
        let is_delete_message =
            message.operation == Operation::Delete || message.payload.is_absent();
        let deletes_document = is_delete_message && !self.is_insert_only();
        if is_delete_message && !deletes_document && self.format == OutputFormat::Payload {
            return Err(
                "a delete has no document to insert. Use `format: json` to record deletes as documents"
                    .to_owned(),
            );
        }
        let mut fields = match self.layout {
            MongodbDocumentLayout::Fields if !deletes_document => self.fields(message)?,
            _ => Map::new(),
        };
        let payload_id = fields.shift_remove("_id");
        let typed_key = self.typed_key(message)?;
        let id = match &typed_key {
            Some((key, schema)) => value::id_from_key(key, schema)?,
            None => self.id(stream, record, &context, payload_id)?,
        };
        let legacy_id = typed_key
            .as_ref()
            .and_then(|(key, schema)| value::legacy_id_from_key(key, schema))
            .filter(|legacy_id| *legacy_id != id);
        let mut replaced = Vec::new();
        let action = if deletes_document {
            DocumentAction::Delete
        } else {
            DocumentAction::Put(self.document(message, &id, &fields, &mut replaced)?)
        };
        let is_complete =
            deletes_document || self.is_insert_only() || self.layout == MongodbDocumentLayout::Text;
        let row = message.row().filter(|_| !is_complete);
        let unchanged = row.into_iter().flat_map(|row| {
            let columns = row.shape().columns();
            let index = row.unchanged().iter();
            index.filter_map(|index| columns.get(usize::from(*index)).map(|column| &*column.name))
        });
        Ok(MongodbChange {
            collection,
            id,
            has_typed_id: typed_key.is_some(),
            legacy_id,
            is_new: message.operation == Operation::Create,
            action,
            unchanged: unchanged.collect(),
            replaced,
        })
    }

    /// Returns the document that a message would replace or delete, even if its fields are invalid.
    pub(crate) fn identify(&self, message: &Message) -> Option<TargetRowId> {
        if self.is_insert_only() {
            return None;
        }

        let mut record = SinkRecord {
            seq: 0,
            message: message.clone(),
        };
        let has_fields =
            self.layout == MongodbDocumentLayout::Fields && self.format == OutputFormat::Payload;
        let payload = record.message.payload.value().ok().filter(|_| has_fields);
        let payload_id = payload.and_then(|payload| payload.get("_id")).cloned();

        let context = TemplateMessageContext::new(message, None);
        let mut key = RawDocumentBuf::new();
        key.append(
            cstr!("_id"),
            self.id("", &record, &context, payload_id).ok()?,
        );
        Some(TargetRowId::new(
            name::render(&self.collection, &context).ok()?,
            key.as_bytes(),
        ))
    }

    /// Returns the fields of the document.
    fn fields(&self, message: &Message) -> Result<Map<String, Value>, String> {
        let mut payload = match self.format {
            OutputFormat::Payload => message.payload.clone(),
            OutputFormat::Json => Payload::from(self.format.body(message)),
        };
        let value = payload.value_mut().map_err(|error| error.to_string())?;
        let Value::Object(fields) = std::mem::take(value) else {
            return Err(
                "the payload is not a JSON object, so it cannot be a document. Set `document: text`"
                    .to_owned(),
            );
        };
        // The server allows such fields in an insert but not in a replacement. Source:
        // "Dollar-Prefixed Field Names" in the MongoDB manual.
        if let Some(name) = fields.keys().find(|name| name.starts_with('$')) {
            return Err(format!(
                "the field `{name}` starts with `$`, which is not allowed in a replacement \
                 document. Rename it, or set `format: json`"
            ));
        }
        Ok(fields)
    }

    fn document(
        &self,
        message: &Message,
        id: &RawBson,
        fields: &Map<String, Value>,
        replaced: &mut Vec<String>,
    ) -> Result<RawDocumentBuf, String> {
        let mut document = RawDocumentBuf::new();
        document.append(cstr!("_id"), id.clone());
        if self.layout == MongodbDocumentLayout::Text {
            let bytes = self.format.body(message);
            match std::str::from_utf8(&bytes) {
                Ok(text) => document.append(cstr!("data"), text),
                Err(_) => document.append(
                    cstr!("data"),
                    Binary {
                        subtype: BinarySubtype::Generic,
                        bytes: bytes.to_vec(),
                    },
                ),
            }
            return Ok(document);
        }
        let row = message
            .row()
            .filter(|_| self.format == OutputFormat::Payload);
        let schema = row.map(|row| &**row.shape());
        *replaced = value::append_fields(
            &mut document,
            fields,
            schema,
            self.extended_json,
            self.on_unsupported_value,
        )?;
        Ok(document)
    }

    /// Returns a row's key and schema, if its ID has the types of the key's columns.
    fn typed_key<'a>(&self, message: &'a Message) -> Result<Option<(Text, &'a RowSchema)>, String> {
        let uses_key = self.id.is_none()
            && self.id_type == MongodbIdType::Auto
            && !self.is_insert_only()
            && message.operation != Operation::Event;
        match message.row().filter(|_| uses_key) {
            Some(row) => Ok(key(message)?.map(|key| (key, &**row.shape()))),
            None => Ok(None),
        }
    }

    /// Returns the ID of any other document. `payload_id` is the payload's `_id` field.
    fn id(
        &self,
        stream: &str,
        record: &SinkRecord,
        context: &TemplateMessageContext<'_>,
        payload_id: Option<Value>,
    ) -> Result<RawBson, String> {
        let message = &record.message;
        let text = if let Some(template) = &self.id {
            template.render(context)?
        } else if self.is_insert_only() {
            if payload_id.is_some() {
                return Err(
                    "the payload has its own `_id`, but Hermod generates the IDs with \
                     `operation: insert`. Set `format: json`"
                        .to_owned(),
                );
            }
            // Include the message ID, because a log that was restored to an earlier state reuses
            // sequence numbers for different messages.
            let (seq, id) = (record.seq, &message.id);
            format!("{stream}/{seq:020}/{id}").into()
        } else if message.operation == Operation::Event {
            match payload_id {
                Some(Value::String(text)) => text.into(),
                Some(value) if self.id_type == MongodbIdType::Auto => {
                    return value::to_bson(&value, self.extended_json);
                }
                Some(value) => value.to_string().into(),
                None if message.payload.is_absent() => {
                    return Err(
                        "the message has no payload. Set `id: \"{key}\"` to delete the document with its key"
                            .to_owned(),
                    );
                }
                None => message.id.clone(),
            }
        } else {
            match key(message)? {
                Some(key) => key,
                None if matches!(message.operation, Operation::Create | Operation::Snapshot) => {
                    message.id.clone()
                }
                None => {
                    return Err("the row has no key to identify its document. Set `id`".to_owned());
                }
            }
        };
        self.parse_id(&text)
    }

    fn parse_id(&self, text: &str) -> Result<RawBson, String> {
        if text.is_empty() {
            return Err("the document ID for the message is empty".to_owned());
        }
        let typed = match self.id_type {
            MongodbIdType::Auto | MongodbIdType::Text => return Ok(text.into()),
            MongodbIdType::ObjectId => value::object_id(text).map(RawBson::ObjectId),
            MongodbIdType::Number => text.parse::<i64>().ok().map(RawBson::Int64),
        };
        typed.ok_or_else(|| {
            let expected = match self.id_type {
                MongodbIdType::ObjectId => {
                    "24 hexadecimal digits, as `id_type: object_id` requires"
                }
                _ => "an integer, as `id_type: number` requires",
            };
            format!("the ID `{text}` is not {expected}")
        })
    }
}
