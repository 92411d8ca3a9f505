//! Restores what the consumers of a queue hold, and what they have deleted since the last checkpoint.

use std::{collections::BTreeMap, ops::Range};

use hermod_wal::{Batch, Log, LogReadError, LogReadLimit, ReadVisibility, Seq, StreamId};

use super::FileBuffer;
use crate::storage::{
    attempts::JournalEntry,
    keys,
    receipts::{ReceiptRegister, ReceiveState},
    settled::{RecordId, SettledChange, SettledRanges},
};

const READ_LIMIT: LogReadLimit = LogReadLimit {
    records: 4096,
    bytes: 4 << 20,
};

/// The attempts of a queue's earlier runs.
#[derive(Default)]
pub(crate) struct StoredAttempts {
    pub(crate) states: BTreeMap<RecordId, ReceiveState>,
    pub(crate) journal: Option<JournalStream>,
    /// What the queue had finished of the messages that compaction has kept. It is never forgotten.
    pub(crate) finished: SettledRanges,
    /// From where on the journal has ranges that this run does not count as settled.
    forgotten: Option<u64>,
}

#[derive(Clone, Copy)]
pub(crate) struct JournalStream {
    /// What the queue's register calls it.
    pub(crate) id: u64,
    pub(crate) stream: StreamId,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum AttemptsReadError {
    #[error("has receipts of sink `{0}` in an unknown format. Upgrade Hermod")]
    Format(String),
    #[error("has a queue whose journal cannot be read: {0}")]
    Log(#[from] LogReadError),
}

impl StoredAttempts {
    /// Reads a queue's attempts, and adds what its journal has settled within `backlog` to `settled`.
    /// Blocks on disk I/O.
    pub(crate) fn read(
        buffer: &FileBuffer,
        scope: &str,
        sink: &str,
        backlog: &Range<u64>,
        settled: &mut SettledRanges,
    ) -> Result<Self, AttemptsReadError> {
        let log = buffer.log();
        let mut stored = Self::default();
        let Some(register) = log.register(&keys::receipts(scope, sink)) else {
            return Ok(stored);
        };

        match ReceiptRegister::decode(&register) {
            None => return Err(AttemptsReadError::Format(sink.to_owned())),
            Some(ReceiptRegister::List(states)) => stored.states = states,
            Some(ReceiptRegister::Journal { id, .. }) => {
                let stream = log.find_stream(&keys::queue_journal(buffer.name(), id));
                stored.journal = stream.map(|stream| JournalStream { id, stream });
            }
        }
        let Some(journal) = stored.journal else {
            return Ok(stored);
        };

        let mut replayed = settled.clone();
        let is_intact = stored.replay(log, journal.stream, sink, &mut replayed)?;
        // A buffer that has lost its end gives those sequence numbers to other messages.
        if is_intact && !replayed.reaches(backlog.end) {
            replayed.trim(backlog.start);
            *settled = replayed;
        } else {
            // I6: a lost entry may have taken a range back, so only the checkpoint counts.
            tracing::warn!(
                workflow = scope,
                sink,
                "the journal of a queue is damaged, so its workers may get some messages again"
            );
            stored.forget_settled(0);
        }
        stored.states.retain(|id, _| id.seq < backlog.end);
        Ok(stored)
    }

    pub(crate) fn is_in(&self, stream: StreamId) -> bool {
        self.journal.is_some_and(|journal| journal.stream == stream)
    }

    /// Notes that nothing counts as settled from a sequence number on.
    pub(crate) fn forget_settled(&mut self, seq: u64) {
        self.forgotten = Some(self.forgotten.map_or(seq, |earlier| earlier.min(seq)));
    }

    /// Adds that to the takeover's write. I3: the same write drops the records that were parked there.
    pub(crate) fn record(&self, batch: &mut Batch) {
        if let Some((journal, seq)) = self.journal.zip(self.forgotten) {
            let entry = JournalEntry::Settled(SettledChange::Forget(seq));
            batch.append_with(journal.stream, |bytes| entry.encode(bytes));
        }
    }

    /// Applies all entries that can be read. Returns whether there are no others.
    fn replay(
        &mut self,
        log: &Log,
        stream: StreamId,
        sink: &str,
        settled: &mut SettledRanges,
    ) -> Result<bool, AttemptsReadError> {
        let mut is_intact = true;
        let mut next: Seq = log.bounds(stream).map_or(Seq(0), |bounds| bounds.first);
        loop {
            let records = match log.read(stream, next, READ_LIMIT, ReadVisibility::Durable) {
                Ok(records) if records.is_empty() => return Ok(is_intact),
                // A replicated log fails all operations while another replica repairs the damage.
                Err(LogReadError::Damaged { to, .. }) if log.space().is_ok() => {
                    is_intact = false;
                    next = to;
                    continue;
                }
                records => records?,
            };

            for record in records {
                next = Seq(record.seq.0 + 1);
                let mut rest: &[u8] = &record.payload;
                while !rest.is_empty() {
                    match JournalEntry::take(&mut rest) {
                        Some(JournalEntry::Attempt(id, state)) => {
                            self.states.insert(id, state);
                        }
                        Some(JournalEntry::End(id)) => drop(self.states.remove(&id)),
                        Some(JournalEntry::Settled(change)) => settled.apply(change),
                        None => return Err(AttemptsReadError::Format(sink.to_owned())),
                    }
                }
            }
        }
    }
}
