//! Joins the delete and the create into which a source has split an update of a row's key.

use std::{borrow::Cow, collections::BTreeMap};

use hermod_sdk::{Batch, Message, Operation};

use crate::cascade::CascadeMark;

/// The deletes of recent key changes, by sequence number. A batch may end between the two halves.
#[derive(Debug, Default)]
pub(crate) struct KeyChanges(BTreeMap<u64, Message>);

impl KeyChanges {
    /// Gives the create of each key change the deleted row as its before image.
    pub(crate) fn join<'a>(&mut self, batch: &'a Batch) -> Cow<'a, Batch> {
        // I9: only the message just before the batch is still needed.
        let first = batch.records.first().map_or(0, |record| record.seq);
        self.0.retain(|seq, _| seq + 1 == first);

        let mut joined = Cow::Borrowed(batch);
        for (index, record) in batch.records.iter().enumerate() {
            let message = &record.message;
            if CascadeMark::of(message) != Some(CascadeMark::KeyChange) {
                continue;
            }

            if message.operation == Operation::Delete {
                self.0.insert(record.seq, message.clone());
            } else if let Some(deleted) = self.0.get(&record.seq.saturating_sub(1))
                && deleted.has_same_table(message)
            {
                joined.to_mut().records[index].message.before = Some(deleted.payload.bytes());
            }
        }
        joined
    }
}
