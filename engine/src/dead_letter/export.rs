//! Log bookkeeping for dead letters that are also exported to a sink.

use hermod_wal::{Batch, LogReadLimit, ReadVisibility, Seq, StreamId};

use super::{DeadLetterEntry, DeadLetterQueue, DeadLetterState};
use crate::storage::{keys, log::LogError};

impl DeadLetterQueue {
    /// Starts tracking closed dead letters, so that a dead-letter sink can be notified.
    pub(crate) fn track_closed(&self) -> Result<(), LogError> {
        if self.closed_stream.get().is_none() {
            let stream = self
                .log
                .log()
                .stream(&keys::closed_dead_letters(&self.workflow))?;
            self.closed_stream.get_or_init(|| stream);
        }
        Ok(())
    }

    /// Adds the sequence numbers of the dead letters that a batch closes.
    pub(super) fn put_closed(&self, seqs: &[u64], batch: &mut Batch) {
        if let Some(stream) = self.closed_stream.get() {
            for seq in seqs {
                batch.append(*stream, &seq.to_le_bytes());
            }
        }
    }

    /// Returns the closed dead letters that the sink has not been notified of, and the value to
    /// pass to [`Self::trim_closed`] afterward.
    pub(crate) fn pending_closed(&self, limit: usize) -> Option<(Vec<u64>, u64)> {
        let stream: StreamId = *self.closed_stream.get()?;
        let log = self.log.log();
        let first = log.bounds(stream)?.first;
        let limit = LogReadLimit {
            records: limit,
            bytes: 1 << 20,
        };
        let records = match log.read(stream, first, limit, ReadVisibility::Durable) {
            Ok(records) => records,
            Err(hermod_wal::LogReadError::Damaged { to, .. }) if log.space().is_ok() => {
                return Some((Vec::new(), to.0));
            }
            Err(_) => return None,
        };
        let next = records.last()?.seq.0 + 1;
        let seqs = records.iter().filter_map(|record| {
            let seq = record.payload.first_chunk::<8>()?;
            Some(u64::from_le_bytes(*seq))
        });
        Some((seqs.collect(), next))
    }

    /// Trims the closed entries that the sink has been notified of.
    pub(crate) async fn trim_closed(&self, next: u64) -> Result<(), LogError> {
        let Some(stream) = self.closed_stream.get() else {
            return Ok(());
        };
        self.log
            .write_reserved(|batch| batch.trim(*stream, Seq(next)))
            .await
    }

    /// Trims all closed entries. Used when there is no dead-letter sink.
    pub(crate) async fn clear_closed(&self) -> Result<(), LogError> {
        let bounds = |stream: &StreamId| self.log.log().bounds(*stream);
        match self.closed_stream.get().and_then(bounds) {
            Some(bounds) if bounds.first < bounds.next => self.trim_closed(bounds.next.0).await,
            _ => Ok(()),
        }
    }

    /// Imports another node's dead letters and records which ones were taken, in one atomic batch.
    pub(crate) async fn take_over(
        &self,
        entries: &[DeadLetterEntry],
        register: &str,
        taken: &str,
    ) -> Result<(), LogError> {
        self.write_with(entries, |batch| batch.set(register, taken.as_bytes()))
            .await
    }

    /// Closes dead letters that another node has taken over.
    pub(crate) async fn close_taken_over(&self, seqs: &[u64]) -> Result<(), LogError> {
        let _guard = self.lock_updates().await;
        let dead_letters = seqs.iter().filter_map(|seq| self.get(*seq).ok());
        let open: Vec<_> = dead_letters
            .filter(|dead_letter| dead_letter.state == DeadLetterState::Open)
            .collect();
        if open.is_empty() {
            return Ok(());
        }
        self.mark(&open, DeadLetterState::Replayed).await
    }

    /// Sets a register.
    pub(crate) async fn set_register(&self, register: &str, value: &[u8]) -> Result<(), LogError> {
        self.log
            .write_reserved(|batch| batch.set(register, value))
            .await
    }

    /// Removes a register.
    pub(crate) async fn remove_register(&self, register: &str) -> Result<(), LogError> {
        self.log.write_reserved(|batch| batch.unset(register)).await
    }
}
