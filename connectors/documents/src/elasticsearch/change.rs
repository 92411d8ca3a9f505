//! Converts messages to document changes.

use bytes::Bytes;
use hermod_connectors_kit::text::{
    event_time,
    interpolation::{MessageTextTemplate, TemplateMessageContext, key},
};
use hermod_sdk::{Message, Operation, OutputFormat, TargetRowId, Text};
use serde_json::{Map, Value};

use super::{
    config::{ElasticsearchOperation, ElasticsearchOptions},
    index_name,
    payload_id::PayloadId,
};

/// Maximum ID length. A longer ID fails the whole request. Source: `IndexRequest.validate` in
/// Elasticsearch and OpenSearch.
const ID_BYTES_MAX: usize = 512;

/// The field that data streams use as a document's timestamp.
const TIMESTAMP: &str = "@timestamp";

/// The operation on a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum IndexChangeAction {
    /// Writes the document, replacing any existing one unless the operation is `create`.
    Put(Bytes),
    Delete,
}

/// The change that one message makes to a document.
#[derive(Clone, Debug)]
pub(super) struct IndexChange<'a> {
    pub(super) index: Text,
    pub(super) id: Text,
    pub(super) action: IndexChangeAction,
    /// Unchanged fields whose values the message does not include.
    pub(super) unchanged: Vec<&'a str>,
    pub(super) version: Option<u64>,
}

/// Rules for mapping messages to documents.
#[derive(Clone, Debug)]
pub(super) struct DocumentMapper {
    pub(super) index: MessageTextTemplate,
    id: Option<MessageTextTemplate>,
    pub(super) operation: ElasticsearchOperation,
    pub(super) format: OutputFormat,
    pub(super) time_field: Option<String>,
}

impl DocumentMapper {
    pub(super) fn from_options(options: &ElasticsearchOptions) -> Result<Self, String> {
        Ok(Self {
            index: index_name::parse(&options.index)?,
            id: options
                .id
                .as_deref()
                .map(MessageTextTemplate::parse)
                .transpose()?,
            operation: options.operation,
            format: options.format,
            time_field: options.time.clone(),
        })
    }

    pub(super) fn is_append_only(&self) -> bool {
        self.operation == ElasticsearchOperation::Create
    }

    /// Returns the index of a row if its key alone identifies it there.
    pub(super) fn keyed_index(&self, row: &Message) -> Option<Text> {
        let context = TemplateMessageContext::new(row, self.time_field.as_deref());
        let index = index_name::render(&self.index, &context).ok();
        index.filter(|_| self.id.is_none() && !self.is_append_only())
    }

    /// Returns the index that gets all rows of a message's table, if there is one.
    pub(super) fn table_index(&self, row: &Message) -> Option<Text> {
        let template = Some(&self.index).filter(|name| name.depends_only_on_table())?;
        let index = index_name::render(template, &TemplateMessageContext::new(row, None));
        index.ok().filter(|_| !self.is_append_only())
    }

    /// Converts a message to a document change, or returns why it is invalid.
    pub(super) fn to_change<'a>(&self, message: &'a Message) -> Result<IndexChange<'a>, String> {
        let context = TemplateMessageContext::new(message, self.time_field.as_deref());
        let index = index_name::render(&self.index, &context)?;
        let is_delete = message.operation == Operation::Delete || message.payload.is_absent();
        let document =
            (!is_delete || self.is_append_only()).then(|| self.document(message, &context));
        let document = document.transpose()?;
        let payload_id = document.as_deref().and_then(PayloadId::find);
        let id = match (&self.id, &payload_id) {
            (Some(template), _) => template.render(&context)?,
            (None, Some(own))
                if message.operation == Operation::Event && !self.is_append_only() =>
            {
                own.text.as_str().into()
            }
            (None, _) => self.default_id(message)?,
        };
        if id.is_empty() {
            return Err("the document ID for this message is empty".to_owned());
        }
        if id.len() > ID_BYTES_MAX {
            let length = id.len();
            return Err(format!(
                "the document's `_id` is {length} bytes long; the limit is {ID_BYTES_MAX}"
            ));
        }
        let action = match (payload_id, document) {
            (Some(payload_id), _) => IndexChangeAction::Put(payload_id.into_body(&id)?),
            (None, Some(document)) => IndexChangeAction::Put(document),
            (None, None) => IndexChangeAction::Delete,
        };
        let row = message
            .row()
            .filter(|_| !is_delete && !self.is_append_only());
        let unchanged = row.into_iter().flat_map(|row| {
            let columns = row.shape().columns();
            let indexes = row.unchanged().iter();
            indexes.filter_map(|indexes| {
                columns
                    .get(usize::from(*indexes))
                    .map(|column| &*column.name)
            })
        });
        Ok(IndexChange {
            index,
            id,
            action,
            unchanged: unchanged.collect(),
            version: None,
        })
    }

    /// Returns the document that a message would replace or delete.
    pub(super) fn identify(&self, message: &Message) -> Option<TargetRowId> {
        if self.is_append_only() {
            return None;
        }
        let change = self.to_change(message).ok()?;
        Some(TargetRowId::new(change.index, change.id))
    }

    /// Returns the default document ID: the key for table rows, and the message ID otherwise.
    fn default_id(&self, message: &Message) -> Result<Text, String> {
        let is_row = message.operation != Operation::Event;
        if self.is_append_only() || (!is_row && !message.payload.is_absent()) {
            return Ok(message.id.clone());
        }
        match key(message)? {
            Some(key) if is_row => Ok(key),
            None if matches!(message.operation, Operation::Create | Operation::Snapshot) => Ok(message.id.clone()),
            None if is_row => Err("the row has no key to identify its document. Set `id`".to_owned()),
            _ => Err("the message has no payload. Set `id: \"{key}\"` to delete the document with its key".to_owned()),
        }
    }

    fn document(
        &self,
        message: &Message,
        context: &TemplateMessageContext<'_>,
    ) -> Result<Bytes, String> {
        let is_delete = message.operation == Operation::Delete || message.payload.is_absent();
        if self.format == OutputFormat::Payload && is_delete {
            return Err(
                "a delete cannot be appended as a document. Set `format: json` to record it as an event"
                    .to_owned(),
            );
        }
        let line = self
            .format
            .line(message)
            .map_err(|error| error.to_string())?;
        let document = line.slice_ref(line.trim_ascii());
        if !document.starts_with(b"{") {
            return Err(
                "the payload is not a JSON object, so it cannot be indexed. Set `format: json`"
                    .to_owned(),
            );
        }
        if !self.is_append_only() || has_timestamp(&document) {
            return Ok(document);
        }
        let time = event_time::format_rfc3339(context.time_ms()?);
        let rest = document[1..].trim_ascii_start();
        let comma = if rest.starts_with(b"}") { "" } else { "," };
        let mut with_timestamp = format!("{{\"{TIMESTAMP}\":\"{time}\"{comma}").into_bytes();
        with_timestamp.extend_from_slice(rest);
        Ok(with_timestamp.into())
    }
}

fn has_timestamp(document: &[u8]) -> bool {
    if memchr::memmem::find(document, TIMESTAMP.as_bytes()).is_none() {
        return false;
    }
    // The name may occur in a nested object or inside a string.
    let fields = serde_json::from_slice::<Map<String, Value>>(document);
    fields.map_or(true, |fields| fields.contains_key(TIMESTAMP))
}
