//! Recognizes the documents of a store without a schema, and identifies them in document tables.

use std::borrow::Cow;

use hermod_sdk::{Batch, Message, Operation, OutputFormat, SourceSystem, internal::TableNotices};

/// The metadata key of a MongoDB update whose document was deleted before it could be read.
const DOCUMENT_GONE_KEY: &str = "document_gone";

/// A MongoDB resume token, which is the message ID of a change, has at least this many hex digits.
const RESUME_TOKEN_DIGITS_MIN: usize = 32;

/// Returns whether a message is a document, whose row schema describes no other message.
pub(crate) fn is_document(message: &Message) -> bool {
    let system = message.origin().map(|origin| origin.system);
    message.row().is_some_and(|row| {
        system == Some(SourceSystem::Mongodb) || row.shape().columns().iter().any(|it| it.dynamic)
    })
}

/// Returns whether a document's payload has all of its fields.
pub fn is_complete(message: &Message) -> bool {
    message.metadata.get(DOCUMENT_GONE_KEY).is_none()
}

/// Returns the ID that a snapshot gives the document that a MongoDB change affects.
fn document_id(message: &Message) -> Option<String> {
    // A step that splits a message changes its ID, and the parts must not replace each other.
    let has_resume_token = message.id.len() >= RESUME_TOKEN_DIGITS_MIN
        && message.id.bytes().all(|byte| byte.is_ascii_hexdigit());
    if !has_resume_token || message.operation == Operation::Event || !is_document(message) {
        return None;
    }
    let key = std::str::from_utf8(message.key.as_deref()?).ok()?;
    Some(format!("{}/{key}", message.table))
}

/// Prepares a batch for a table whose rows are identified by message ID.
///
/// All changes to a MongoDB document get the same ID, so that they replace and delete its row. Other
/// changes each have their own ID, so their deletes have no effect, which is reported (I12). A table
/// that stores whole messages is a log of changes, and keeps their IDs.
pub(crate) fn identify_documents<'a>(
    batch: &'a Batch,
    format: OutputFormat,
    notices: &mut TableNotices,
) -> Cow<'a, Batch> {
    let mut identified = Cow::Borrowed(batch);
    if format != OutputFormat::Payload {
        return identified;
    }
    for (index, record) in batch.records.iter().enumerate() {
        let message = &record.message;
        if message.row().is_none() {
            continue;
        }
        if let Some(id) = document_id(message) {
            identified.to_mut().records[index].message.id = id.into();
        } else if message.operation == Operation::Delete {
            let detail = "a row was deleted at the source, but the sink stores each change under \
                          its own message ID and cannot remove the earlier ones. Set `mapping: auto` \
                          to identify rows by their key";
            notices.diverged(message, detail.to_owned());
        }
    }
    identified
}
