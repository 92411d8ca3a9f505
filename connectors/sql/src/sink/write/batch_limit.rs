//! Halves the batch size after a write times out.
//!
//! Without this, a slow table or a lock could block a batch forever, because every retry would
//! write all of it.

use std::{borrow::Cow, ops::Range};

use hermod_connectors_kit::outcome::seq_group_end;
use hermod_sdk::{Batch, RecordOutcome, SinkWriteResult};

/// Maximum number of records to write at once, if limited.
#[derive(Debug, Default)]
pub(crate) struct AdaptiveBatchLimit(Option<usize>);

impl AdaptiveBatchLimit {
    /// Records that a batch timed out.
    pub(crate) fn halve(&mut self, records: usize) {
        let tried = self.0.map_or(records, |limit| limit.min(records));
        self.0 = Some((tried / 2).max(1));
    }

    /// Records that this many records were written in time.
    pub(crate) fn grow(&mut self, records: usize) {
        self.0 = self.0.map(|limit| limit.max(2 * records));
    }

    /// Returns the prefix of a batch to write, if the batch exceeds the limit. Records that share a
    /// sequence number are never split.
    pub(crate) fn prefix(&self, batch: &Batch) -> Option<Batch> {
        let limit = self.0.filter(|limit| *limit < batch.records.len())?;
        let records: Vec<_> = batch.records.iter().collect();
        let records = &batch.records[..seq_group_end(&records, limit - 1)];
        if records.len() == batch.records.len() {
            return None;
        }
        Some(part(batch, 0..records.len()).into_owned())
    }
}

/// Returns a range of a batch's records as a batch. All earlier ones must have been written.
pub(crate) fn part(batch: &Batch, range: Range<usize>) -> Cow<'_, Batch> {
    if range == (0..batch.records.len()) {
        return Cow::Borrowed(batch);
    }
    let is_last_part = range.end == batch.records.len();
    let (records, mut token) = (batch.records[range].to_vec(), batch.token.clone());
    if let Some(last) = records.last().filter(|_| !is_last_part) {
        token.last = last.seq;
        let mut newest_first = records.iter().rev();
        token.position = newest_first.find_map(|record| record.message.position.clone());
    }
    Cow::Owned(Batch { records, token })
}

/// Returns outcomes for `total` records when only a prefix of them was written.
pub(crate) fn pad_outcomes(
    prefix_result: SinkWriteResult,
    written: usize,
    total: usize,
) -> SinkWriteResult {
    let mut outcomes = match prefix_result {
        SinkWriteResult::All => vec![RecordOutcome::Written; written],
        SinkWriteResult::Each(outcomes) => outcomes,
    };
    let rest = RecordOutcome::Retry {
        reason: "the batch timed out and is being written in smaller parts".to_owned(),
        after: None,
    };
    outcomes.resize(total, rest);
    SinkWriteResult::Each(outcomes)
}

#[cfg(test)]
mod tests {
    use hermod_sdk::{BatchToken, Message, SinkRecord};

    use super::*;

    fn batch(seqs: &[u64]) -> Batch {
        let record = |seq: &u64| SinkRecord {
            seq: *seq,
            message: Message::new("x", "1"),
        };
        Batch {
            records: seqs.iter().map(record).collect(),
            token: BatchToken {
                stream: "s".into(),
                epoch: 1,
                first: 1,
                last: 90,
                position: None,
            },
        }
    }

    #[test]
    fn batch_is_halved_after_each_timeout_and_grows_back() {
        let (full, mut limit) = (
            batch(&[1, 2, 3, 3, 3, 4, 5, 6]),
            AdaptiveBatchLimit::default(),
        );
        assert!(limit.prefix(&full).is_none());
        let mut prefixes = Vec::new();
        for _ in 0..4 {
            limit.halve(full.records.len());
            let prefix = limit.prefix(&full).unwrap();
            prefixes.push((prefix.records.len(), prefix.token.last));
        }
        assert_eq!(prefixes, [(5, 3), (2, 2), (1, 1), (1, 1)]);
        for records in [1, 2, 4] {
            limit.grow(records);
        }
        assert!(limit.prefix(&full).is_none());
    }
}
