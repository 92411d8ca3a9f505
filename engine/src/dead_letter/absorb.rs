//! Moves the open dead letters of one queue to the end of another.

use hermod_wal::{LogReadLimit, ReadVisibility, Seq};

use super::{
    DeadLetterError, DeadLetterQueue, DeadLetterState, WRITE_CHUNK_BYTES, corrupt_error,
    marks::MarkReader, record,
};

impl DeadLetterQueue {
    /// Appends the open dead letters of `other`, and closes them there. After a crash in between,
    /// some are in both queues; none is ever in neither (I3).
    pub(crate) async fn absorb(&self, other: &Self) -> Result<(), DeadLetterError> {
        let _guard = other.lock_updates().await;
        let (log, (mut from, end)) = (other.log.log(), other.bounds());
        let limit = LogReadLimit {
            records: 1024,
            bytes: WRITE_CHUNK_BYTES,
        };
        while from < end {
            let records = log.read(other.stream, Seq(from), limit, ReadVisibility::Durable);
            let records = records.map_err(|error| corrupt_error(from, &error))?;
            let (mut entries, mut moved) = (Vec::new(), Vec::new());
            let mut states = MarkReader::new(log, &other.workflow);
            for stored in &records {
                let seq = stored.seq.0;
                if states.state(seq) == DeadLetterState::Open {
                    let decode = || {
                        record::decode(&stored.payload).map_err(|error| corrupt_error(seq, &error))
                    };
                    entries.push(decode()?);
                    moved.push(decode()?.into_dead_letter(seq, DeadLetterState::Open));
                }
            }
            if !entries.is_empty() {
                self.write(&entries).await?;
                other.mark(&moved, DeadLetterState::Discarded).await?;
            }
            from = records.last().map_or(end, |last| last.seq.0 + 1);
            from = from.max(other.bounds().0);
        }
        Ok(())
    }
}
