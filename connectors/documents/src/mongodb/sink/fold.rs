//! Folds a batch into one change per document. If a document changes several times, only the last
//! change is written, with the same result as applying all of them in order.

use hermod_sdk::Batch;

use super::{
    change::{DocumentAction, MongodbChange, MongodbDocumentMapper},
    unchanged,
};
use crate::{document_changes::DocumentChanges, mongodb::key::canonical_id};

/// The folded changes of a batch.
pub(crate) type FoldedMongodbBatch<'a> = DocumentChanges<MongodbChange<'a>>;

impl<'a> FoldedMongodbBatch<'a> {
    /// `is_done` marks the messages to leave out.
    pub(crate) fn new(mapper: &MongodbDocumentMapper, batch: &'a Batch, is_done: &[bool]) -> Self {
        Self::coalesce(
            batch,
            is_done,
            mapper.is_insert_only(),
            |record| {
                let change = mapper.change(&batch.token.stream, record)?;
                let id = canonical_id(change.id.as_raw_bson_ref());
                Ok(((change.collection.clone(), id), change))
            },
            |existing, change| merge(existing, change, mapper),
        )
    }
}

/// Merges an earlier change for a document into a later one.
fn merge<'a>(
    existing: &MongodbChange<'a>,
    change: &mut MongodbChange<'a>,
    mapper: &MongodbDocumentMapper,
) -> Result<(), String> {
    if mapper.is_insert_only() && existing.action != change.action {
        let reason = "another message in the batch has the same ID but different content";
        return Err(reason.to_owned());
    }
    match &existing.action {
        // After a delete there are no earlier values to keep.
        DocumentAction::Delete => change.unchanged.clear(),
        DocumentAction::Put(document) => {
            unchanged::copy_unchanged(change, document, mapper.format);
            change
                .unchanged
                .retain(|name| existing.unchanged.contains(name));
        }
    }
    change.is_new = existing.is_new;
    Ok(())
}

#[cfg(test)]
mod tests;
