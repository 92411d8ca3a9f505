//! External document versions, which order the writes to a document.
//!
//! A version combines the epoch of the sink's owner with the message's sequence number. It
//! therefore increases from message to message, across restarts, and across nodes, whose buffers
//! restart their numbering. A redelivery after a restart has a higher version than the first
//! attempt, and so does every later message. Source: "External versioning" in the "Index API" pages
//! of Elasticsearch and OpenSearch.

use std::{
    collections::HashMap,
    sync::{LazyLock, Mutex, PoisonError},
};

use hermod_sdk::{Batch, SinkContext};

/// Log2 of the number of messages that fit between two epochs. An epoch is a timestamp in
/// milliseconds, and no sink writes this many messages in one millisecond.
const MESSAGES_BITS: u32 = 15;
/// Log2 of the gap between the versions of consecutive messages. It leaves room for other writers,
/// whose updates each raise the version by one.
const CHANGES_BITS: u32 = 6;

/// The current epoch and its first sequence number, per workflow and sink, so that a sink reopened
/// in the same epoch continues counting.
static EPOCH_STARTS: LazyLock<Mutex<HashMap<String, (u64, u64)>>> = LazyLock::new(Mutex::default);

/// Assigns versions to a sink's messages.
#[derive(Debug)]
pub(super) struct DocumentVersioner {
    key: String,
    /// The cached epoch and its first sequence number.
    cached: Option<(u64, u64)>,
}

impl DocumentVersioner {
    pub(super) fn new(cx: &SinkContext) -> Self {
        Self {
            key: format!("{}/{}/{:?}", cx.workflow, cx.sink, cx.tenure),
            cached: None,
        }
    }

    /// Returns the version base for a batch that is about to be written, recording the start of a
    /// new epoch.
    pub(super) fn base(&mut self, batch: &Batch) -> VersionBase {
        let epoch = batch.token.epoch;
        let cached = self.cached.filter(|(cached, _)| *cached == epoch);
        let (epoch, first_seq) = cached.unwrap_or_else(|| {
            let first_seq = batch.records.first().map_or(0, |record| record.seq);
            let mut starts = EPOCH_STARTS.lock().unwrap_or_else(PoisonError::into_inner);
            let stored = starts.entry(self.key.clone()).or_insert((epoch, first_seq));
            if stored.0 != epoch {
                *stored = (epoch, first_seq);
            }
            *stored
        });
        self.cached = Some((epoch, first_seq));
        VersionBase { epoch, first_seq }
    }
}

/// The epoch and sequence number from which versions are counted.
#[derive(Clone, Copy, Debug)]
pub(super) struct VersionBase {
    epoch: u64,
    first_seq: u64,
}

impl VersionBase {
    /// Returns the version of the message with the given sequence number.
    pub(super) fn version(self, seq: u64) -> u64 {
        let epoch = u128::from(self.epoch) << MESSAGES_BITS;
        let version = (epoch + u128::from(seq.saturating_sub(self.first_seq))) << CHANGES_BITS;
        // Elasticsearch versions are signed 64-bit integers.
        version.min(i64::MAX as u128) as u64
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::{BatchToken, Message, SinkOwnership, SinkRecord};

    use super::*;

    fn version(sink: &str, epoch: u64, number: u64) -> u64 {
        let context = SinkContext {
            workflow: "versions".into(),
            sink: sink.to_owned().into(),
            stream: "s".into(),
            epoch,
            tenure: SinkOwnership::Owner,
        };
        let batch = Batch {
            records: vec![SinkRecord {
                seq: number,
                message: Message::new("1", "{}"),
            }],
            token: BatchToken {
                stream: "s".into(),
                epoch,
                first: number,
                last: number,
                position: None,
            },
        };
        DocumentVersioner::new(&context)
            .base(&batch)
            .version(number)
    }

    #[test]
    fn versions_increase_across_messages_epochs_and_reopens() {
        let epoch = 1_766_224_800_000;
        // A stream with a long history, followed by another node's stream that starts at zero.
        let first = version("a", epoch, 1 << 50);
        let later = version("a", epoch, (1 << 50) + 1_000_000);
        let other = version("a", epoch + 1000, 0);
        let next = version("a", epoch + 1000, 1);
        assert!(first < later && later < other && other < next);
        assert!(next < i64::MAX as u64 / 2);
        assert_eq!(version("b", u64::MAX, 3), i64::MAX as u64);
    }
}
