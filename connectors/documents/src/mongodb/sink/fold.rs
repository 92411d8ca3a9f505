//! Folds a batch into one change per document. If a document changes several times, only the last
//! change is written, with the same result as applying all of them in order.

use std::collections::{HashMap, hash_map::Entry};

use hermod_sdk::{Batch, RecordOutcome, Text};

use super::{
    change::{DocumentAction, MongodbChange, MongodbDocumentMapper},
    unchanged,
};
use crate::{mongodb::key::canonical_id, truncates::lacks_document};

/// What happens to a message.
#[derive(Debug)]
enum MongodbMessageDisposition {
    Rejected(String),
    /// Nothing needs to be written.
    Done,
    /// The message is written as part of the change at this index.
    Change(usize),
}

/// The folded changes of a batch.
pub(crate) struct FoldedMongodbBatch<'a> {
    pub(crate) changes: Vec<MongodbChange<'a>>,
    /// For each change, the index of the last message for its document.
    pub(crate) last_message: Vec<usize>,
    /// One entry per message.
    dispositions: Vec<MongodbMessageDisposition>,
}

impl<'a> FoldedMongodbBatch<'a> {
    /// `is_done` marks the messages to leave out.
    pub(crate) fn new(mapper: &MongodbDocumentMapper, batch: &'a Batch, is_done: &[bool]) -> Self {
        let count = batch.records.len();
        let mut folded = Self {
            changes: Vec::with_capacity(count),
            last_message: Vec::with_capacity(count),
            dispositions: Vec::with_capacity(count),
        };
        let mut slots: HashMap<(Text, Vec<u8>), usize> = HashMap::with_capacity(count);
        for (index, record) in batch.records.iter().enumerate() {
            if is_done.get(index) == Some(&true)
                || (lacks_document(&record.message) && !mapper.is_insert_only())
            {
                folded.dispositions.push(MongodbMessageDisposition::Done);
                continue;
            }
            let disposition = match mapper.change(&batch.token.stream, record) {
                Err(reason) => MongodbMessageDisposition::Rejected(reason),
                Ok(change) => match slots.entry((
                    change.collection.clone(),
                    canonical_id(change.id.as_raw_bson_ref()),
                )) {
                    Entry::Vacant(slot) => {
                        slot.insert(folded.changes.len());
                        folded.changes.push(change);
                        folded.last_message.push(index);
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
        slot: usize,
        mut change: MongodbChange<'a>,
        index: usize,
        mapper: &MongodbDocumentMapper,
    ) -> MongodbMessageDisposition {
        let existing = &self.changes[slot];
        if mapper.is_insert_only() && existing.action != change.action {
            let reason = "another message in the batch has the same ID but different content";
            return MongodbMessageDisposition::Rejected(reason.to_owned());
        }
        match &existing.action {
            // After a delete there are no earlier values to keep.
            DocumentAction::Delete => change.unchanged.clear(),
            DocumentAction::Put(document) => {
                unchanged::copy_unchanged(&mut change, document, mapper.format);
                change
                    .unchanged
                    .retain(|name| existing.unchanged.contains(name));
            }
        }
        change.is_new = existing.is_new;
        self.changes[slot] = change;
        self.last_message[slot] = index;
        MongodbMessageDisposition::Change(slot)
    }

    /// Maps the outcomes of the changes back to the messages.
    pub(crate) fn outcomes(self, change_outcomes: &[RecordOutcome]) -> Vec<RecordOutcome> {
        let last_message = &self.last_message;
        let dispositions = self.dispositions.into_iter().enumerate();
        dispositions
            .map(|(index, disposition)| match disposition {
                MongodbMessageDisposition::Rejected(reason) => RecordOutcome::Rejected { reason },
                MongodbMessageDisposition::Done => RecordOutcome::Written,
                MongodbMessageDisposition::Change(slot) => match &change_outcomes[slot] {
                    // Retry the earlier message on its own, once the later one has been dealt with.
                    RecordOutcome::Rejected { .. } if last_message[slot] != index => {
                        RecordOutcome::Retry {
                            reason: "a later change to the same document was rejected".to_owned(),
                            after: None,
                        }
                    }
                    outcome => outcome.clone(),
                },
            })
            .collect()
    }
}

#[cfg(test)]
mod tests;
