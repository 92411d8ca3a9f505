//! Folds a batch into one change per document. If a document changes several times, only the last
//! change is written, with the same result as applying all of them in order.

use std::collections::{HashMap, hash_map::Entry};

use bson::{
    RawDocumentBuf,
    raw::{RawBsonRef, cstr},
};
use hermod_sdk::{Batch, RecordOutcome, Text};

use super::{
    change::{DocumentAction, MongodbChange, MongodbDocumentMapper},
    unchanged,
};

/// What happens to a message.
#[derive(Debug)]
enum MongodbMessageDisposition {
    Rejected(String),
    /// The message is written as part of the change at this index.
    Change(usize),
}

/// The folded changes of a batch.
pub(crate) struct FoldedMongodbBatch<'a> {
    pub(crate) changes: Vec<MongodbChange<'a>>,
    /// For each change, the index of the last message for its document.
    last: Vec<usize>,
    /// One entry per message.
    dispositions: Vec<MongodbMessageDisposition>,
}

impl<'a> FoldedMongodbBatch<'a> {
    pub(crate) fn new(mapper: &MongodbDocumentMapper, batch: &'a Batch) -> Self {
        let count = batch.records.len();
        let mut folded = Self {
            changes: Vec::with_capacity(count),
            last: Vec::with_capacity(count),
            dispositions: Vec::with_capacity(count),
        };
        let mut slots: HashMap<(Text, Vec<u8>), usize> = HashMap::with_capacity(count);
        for (index, record) in batch.records.iter().enumerate() {
            let disposition = match mapper.change(&batch.token.stream, record) {
                Err(reason) => MongodbMessageDisposition::Rejected(reason),
                Ok(change) => match slots.entry((
                    change.collection.clone(),
                    canonical_id(change.id.as_raw_bson_ref()),
                )) {
                    Entry::Vacant(slot) => {
                        slot.insert(folded.changes.len());
                        folded.changes.push(change);
                        folded.last.push(index);
                        MongodbMessageDisposition::Change(folded.changes.len() - 1)
                    }
                    Entry::Occupied(slot) => folded.merge(*slot.get(), change, index, mapper),
                },
            };
            folded.dispositions.push(disposition);
        }
        folded
    }

    /// Merges a later change into an earlier one for the same document.
    fn merge(
        &mut self,
        at: usize,
        mut change: MongodbChange<'a>,
        index: usize,
        mapper: &MongodbDocumentMapper,
    ) -> MongodbMessageDisposition {
        let earlier = &self.changes[at];
        if mapper.is_insert_only() && earlier.action != change.action {
            let reason = "another message in the batch has the same ID but different content";
            return MongodbMessageDisposition::Rejected(reason.to_owned());
        }
        match &earlier.action {
            // After a delete there are no earlier values to keep.
            DocumentAction::Delete => change.unchanged.clear(),
            DocumentAction::Put(document) => {
                unchanged::copy_unchanged(&mut change, document, mapper.format);
                change
                    .unchanged
                    .retain(|name| earlier.unchanged.contains(name));
            }
        }
        self.changes[at] = change;
        self.last[at] = index;
        MongodbMessageDisposition::Change(at)
    }

    /// Maps the outcomes of the changes back to the messages.
    pub(crate) fn outcomes(self, written: &[RecordOutcome]) -> Vec<RecordOutcome> {
        let last = &self.last;
        let dispositions = self.dispositions.into_iter().enumerate();
        dispositions
            .map(|(index, disposition)| match disposition {
                MongodbMessageDisposition::Rejected(reason) => RecordOutcome::Rejected { reason },
                MongodbMessageDisposition::Change(at) => match &written[at] {
                    // Retry the earlier message on its own, once the later one has been dealt with.
                    RecordOutcome::Rejected { .. } if last[at] != index => RecordOutcome::Retry {
                        reason: "a later change to the same document was rejected".to_owned(),
                        after: None,
                    },
                    outcome => outcome.clone(),
                },
            })
            .collect()
    }
}

/// Returns a key that is equal for IDs the server treats as equal, such as numbers of different
/// types with the same value.
pub(crate) fn canonical_id(id: RawBsonRef<'_>) -> Vec<u8> {
    let mut key = RawDocumentBuf::new();
    match id {
        RawBsonRef::Int32(number) => key.append(cstr!(""), i64::from(number)),
        RawBsonRef::Double(number) if number.fract() == 0.0 && number.abs() < 9e15 => {
            key.append(cstr!(""), number as i64);
        }
        id => key.append(cstr!(""), id),
    }
    key.into_bytes()
}

#[cfg(test)]
mod tests;
