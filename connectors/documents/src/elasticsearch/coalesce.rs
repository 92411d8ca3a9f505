//! Coalesces a batch into one change per document. Only the last change to a document is written,
//! with the same result as applying all of them in order.

use hermod_sdk::Batch;

use super::{
    change::{DocumentMapper, IndexChange, IndexChangeAction},
    unchanged,
    version::VersionBase,
};
use crate::document_changes::DocumentChanges;

/// The document changes of one batch.
pub(super) type CoalescedBatch<'a> = DocumentChanges<IndexChange<'a>>;

impl<'a> CoalescedBatch<'a> {
    /// `is_done` marks the messages to leave out.
    pub(super) fn new(
        mapper: &DocumentMapper,
        base: Option<VersionBase>,
        batch: &'a Batch,
        is_done: &[bool],
    ) -> Self {
        Self::coalesce(
            batch,
            is_done,
            mapper.is_append_only(),
            |record| {
                let mut change = mapper.to_change(&record.message)?;
                change.version = base.map(|base| base.version(record.seq));
                Ok(((change.index.clone(), change.id.clone()), change))
            },
            |existing, change| merge(existing, change, mapper),
        )
    }
}

/// Merges the existing change for a document into a later one.
fn merge<'a>(
    existing: &IndexChange<'a>,
    change: &mut IndexChange<'a>,
    mapper: &DocumentMapper,
) -> Result<(), String> {
    if mapper.is_append_only() && existing.action != change.action {
        let id = &change.id;
        return Err(format!(
            "another message in the same batch has the ID `{id}` but different content"
        ));
    }
    match &existing.action {
        // After a delete, there are no previous values to keep.
        IndexChangeAction::Delete => change.unchanged.clear(),
        IndexChangeAction::Put(document) => {
            unchanged::merge_fields(change, document, mapper.format);
            change
                .unchanged
                .retain(|name| existing.unchanged.contains(name));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
