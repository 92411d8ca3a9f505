//! Coalesces a batch into one change per document. Only the last change to a document is written,
//! with the same result as applying all of them in order.

use std::collections::{HashMap, hash_map::Entry};

use hermod_sdk::{Batch, RecordOutcome, Text};

use super::{
    change::{DocumentMapper, IndexChange, IndexChangeAction},
    unchanged,
    version::VersionBase,
};
use crate::truncates::lacks_document;

/// How a message is handled within its batch.
#[derive(Debug)]
enum MessageDisposition {
    Rejected(String),
    /// Nothing needs to be written.
    Done,
    /// The message is covered by the change at this index.
    Change(usize),
}

/// The document changes of one batch.
pub(super) struct CoalescedBatch<'a> {
    pub(super) changes: Vec<IndexChange<'a>>,
    /// For each change, the index of the last message for its document.
    last_message: Vec<usize>,
    /// One entry per message.
    dispositions: Vec<MessageDisposition>,
}

impl<'a> CoalescedBatch<'a> {
    /// `is_done` marks the messages to leave out.
    pub(super) fn new(
        mapper: &DocumentMapper,
        base: Option<VersionBase>,
        batch: &'a Batch,
        is_done: &[bool],
    ) -> Self {
        let count = batch.records.len();
        let mut coalesced = Self {
            changes: Vec::with_capacity(count),
            last_message: Vec::with_capacity(count),
            dispositions: Vec::with_capacity(count),
        };
        let mut slots: HashMap<(Text, Text), usize> = HashMap::with_capacity(count);
        for (index, record) in batch.records.iter().enumerate() {
            if is_done.get(index) == Some(&true)
                || (lacks_document(&record.message) && !mapper.is_append_only())
            {
                coalesced.dispositions.push(MessageDisposition::Done);
                continue;
            }
            let disposition = match mapper.to_change(&record.message) {
                Err(reason) => MessageDisposition::Rejected(reason),
                Ok(mut change) => {
                    change.version = base.map(|base| base.version(record.seq));
                    match slots.entry((change.index.clone(), change.id.clone())) {
                        Entry::Vacant(entry) => {
                            entry.insert(coalesced.changes.len());
                            coalesced.changes.push(change);
                            coalesced.last_message.push(index);
                            MessageDisposition::Change(coalesced.changes.len() - 1)
                        }
                        Entry::Occupied(entry) => {
                            coalesced.merge(*entry.get(), change, index, mapper)
                        }
                    }
                }
            };
            coalesced.dispositions.push(disposition);
        }
        coalesced
    }

    /// Merges a later change into the existing change for the same document.
    fn merge(
        &mut self,
        slot: usize,
        mut change: IndexChange<'a>,
        index: usize,
        mapper: &DocumentMapper,
    ) -> MessageDisposition {
        let existing = &self.changes[slot];
        if mapper.is_append_only() && existing.action != change.action {
            let id = &change.id;
            return MessageDisposition::Rejected(format!(
                "another message in the same batch has the ID `{id}` but different content"
            ));
        }
        match &existing.action {
            // After a delete, there are no previous values to keep.
            IndexChangeAction::Delete => change.unchanged.clear(),
            IndexChangeAction::Put(document) => {
                unchanged::merge_fields(&mut change, document, mapper.format);
                change
                    .unchanged
                    .retain(|name| existing.unchanged.contains(name));
            }
        }
        self.changes[slot] = change;
        self.last_message[slot] = index;
        MessageDisposition::Change(slot)
    }

    /// Maps the outcome of each change back to its messages.
    pub(super) fn outcomes(self, change_outcomes: &[RecordOutcome]) -> Vec<RecordOutcome> {
        let last_message = &self.last_message;
        let dispositions = self.dispositions.into_iter().enumerate();
        dispositions
            .map(|(index, disposition)| match disposition {
                MessageDisposition::Rejected(reason) => RecordOutcome::Rejected { reason },
                MessageDisposition::Done => RecordOutcome::Written,
                MessageDisposition::Change(slot) => match &change_outcomes[slot] {
                    // Retry this message on its own once the later change has been rejected.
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
