//! Moves the open dead letters of one queue to the end of another.

use bytes::Bytes;
use hermod_wal::{LogReadLimit, ReadVisibility, Seq};

use super::{
    DeadLetterError, DeadLetterQueue, DeadLetterState, WRITE_CHUNK_BYTES, corrupt_error,
    marks::MarkReader, record,
};

impl DeadLetterQueue {
    /// Appends the open dead letters of `other`, and closes them there. After a crash in between,
    /// some are in both queues; none is ever in neither (I3).
    pub(crate) async fn absorb(&self, other: &Self) -> Result<(), DeadLetterError> {
        other.hand_over(|records| self.adopt(records)).await
    }

    /// Appends dead letters that another queue [hands over](Self::hand_over).
    pub(crate) async fn adopt(&self, records: Vec<Bytes>) -> Result<(), DeadLetterError> {
        if records.is_empty() {
            return Ok(());
        }
        let entries: Result<Vec<_>, _> = records.iter().map(record::decode).collect();
        let entries = entries.map_err(|error| corrupt_error(self.bounds().1, &error))?;
        Ok(self.write(&entries).await?)
    }

    /// Passes the records of the open dead letters to `store`, a chunk at a time, and closes each
    /// chunk once it has been stored.
    pub(crate) async fn hand_over<E, F>(&self, store: impl Fn(Vec<Bytes>) -> F) -> Result<(), E>
    where
        E: From<DeadLetterError>,
        F: Future<Output = Result<(), E>>,
    {
        let _guard = self.lock_updates().await;
        let (log, (mut from, end)) = (self.log.log(), self.bounds());
        let limit = LogReadLimit {
            records: 1024,
            bytes: WRITE_CHUNK_BYTES,
        };
        while from < end {
            let records = log.read(self.stream, Seq(from), limit, ReadVisibility::Durable);
            let records = records.map_err(|error| corrupt_error(from, &error))?;
            let (mut payloads, mut moved) = (Vec::new(), Vec::new());
            let mut states = MarkReader::new(log, &self.workflow);
            for stored in &records {
                let seq = stored.seq.0;
                if states.state(seq) == DeadLetterState::Open {
                    let entry = record::decode(&stored.payload);
                    let entry = entry.map_err(|error| corrupt_error(seq, &error))?;
                    payloads.push(stored.payload.clone());
                    moved.push(entry.into_dead_letter(seq, DeadLetterState::Open));
                }
            }
            if !payloads.is_empty() {
                store(payloads).await?;
                let marked = self.mark(&moved, DeadLetterState::Discarded).await;
                marked.map_err(DeadLetterError::from)?;
            }
            from = records.last().map_or(end, |last| last.seq.0 + 1);
            from = from.max(self.bounds().0);
        }
        Ok(())
    }
}
