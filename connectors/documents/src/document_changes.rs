//! Reduces a batch to one change per document, and maps the outcomes back to its messages.

use std::{
    collections::{HashMap, hash_map::Entry},
    hash::Hash,
};

use hermod_connectors_kit::outcome::retry_outcome;
use hermod_sdk::{Batch, RecordOutcome, SinkRecord};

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
pub(crate) struct DocumentChanges<C> {
    pub(crate) changes: Vec<C>,
    /// For each change, the index of the last message for its document.
    pub(crate) last_message: Vec<usize>,
    /// One entry per message.
    dispositions: Vec<MessageDisposition>,
}

impl<C> DocumentChanges<C> {
    /// `to_change` returns a message's change and the key of its document. `merge` prepares a later
    /// change to replace an earlier one. Either may return a reason to reject the message.
    pub(crate) fn coalesce<'a, K: Eq + Hash>(
        batch: &'a Batch,
        is_done: &[bool],
        is_insert_only: bool,
        to_change: impl Fn(&'a SinkRecord) -> Result<(K, C), String>,
        merge: impl Fn(&C, &mut C) -> Result<(), String>,
    ) -> Self {
        let count = batch.records.len();
        let mut changes: Vec<C> = Vec::with_capacity(count);
        let mut last_message: Vec<usize> = Vec::with_capacity(count);
        let mut dispositions = Vec::with_capacity(count);
        let mut slots: HashMap<K, usize> = HashMap::with_capacity(count);

        for (index, record) in batch.records.iter().enumerate() {
            if is_done.get(index) == Some(&true)
                || (lacks_document(&record.message) && !is_insert_only)
            {
                dispositions.push(MessageDisposition::Done);
                continue;
            }
            let slot = to_change(record).and_then(|(key, mut change)| match slots.entry(key) {
                Entry::Vacant(entry) => {
                    changes.push(change);
                    last_message.push(index);
                    Ok(*entry.insert(changes.len() - 1))
                }
                Entry::Occupied(entry) => {
                    let slot = *entry.get();
                    merge(&changes[slot], &mut change)?;
                    changes[slot] = change;
                    last_message[slot] = index;
                    Ok(slot)
                }
            });
            dispositions
                .push(slot.map_or_else(MessageDisposition::Rejected, MessageDisposition::Change));
        }

        Self {
            changes,
            last_message,
            dispositions,
        }
    }

    /// Maps the outcome of each change back to its messages.
    pub(crate) fn outcomes(self, change_outcomes: &[RecordOutcome]) -> Vec<RecordOutcome> {
        let last_message = &self.last_message;
        let dispositions = self.dispositions.into_iter().enumerate();
        dispositions
            .map(|(index, disposition)| match disposition {
                MessageDisposition::Rejected(reason) => RecordOutcome::Rejected { reason },
                MessageDisposition::Done => RecordOutcome::Written,
                MessageDisposition::Change(slot) => match &change_outcomes[slot] {
                    // Retry this message on its own once the later change has been rejected.
                    RecordOutcome::Rejected { .. } if last_message[slot] != index => {
                        retry_outcome("a later change to the same document was rejected")
                    }
                    outcome => outcome.clone(),
                },
            })
            .collect()
    }
}
