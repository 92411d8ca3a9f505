//! Reads dead letters by number, from the queue's stream or from the [kept](super::kept) streams.

use bytes::Bytes;
use hermod_wal::{LogReadError, LogReadLimit, ReadVisibility, Seq};

use super::{
    DeadLetter, DeadLetterEntry, DeadLetterError, DeadLetterQueue, corrupt_error, kept::KeptIndex,
    marks::MarkReader,
};
use crate::storage::{keys, sink_renames::SinkRenames, wire::WireError};

/// An encoded dead letter.
pub(super) struct StoredDeadLetter {
    pub(super) number: u64,
    pub(super) record: Bytes,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum StoredReadError {
    #[error(transparent)]
    Log(#[from] LogReadError),
    #[error("its record is not where the index of kept dead letters expects it")]
    Misplaced,
}

impl DeadLetterQueue {
    /// Returns dead letters from `from` on. An error always concerns the first of them.
    pub(super) fn read(
        &self,
        from: u64,
        limit: usize,
        decode: fn(&Bytes) -> Result<DeadLetterEntry, WireError>,
    ) -> Result<Vec<DeadLetter>, DeadLetterError> {
        let mut states = MarkReader::new(self.log.log(), &self.workflow);
        let renames = SinkRenames::read(self.log.log(), &self.workflow);
        let mut dead_letters = Vec::new();
        for StoredDeadLetter { number, record } in self.read_stored(from, limit)? {
            match decode(&record) {
                Ok(mut entry) => {
                    entry.follow_renames(&renames);
                    dead_letters.push(entry.into_dead_letter(number, states.state(number)));
                }
                Err(error) if dead_letters.is_empty() => return Err(corrupt_error(number, &error)),
                Err(_) => break,
            }
        }
        Ok(dead_letters)
    }

    fn read_stored(
        &self,
        from: u64,
        records: usize,
    ) -> Result<Vec<StoredDeadLetter>, DeadLetterError> {
        let limit = LogReadLimit {
            records,
            bytes: 8 << 20,
        };
        loop {
            // In this order, a dead letter that moves in between is found in the index.
            let stream_start = self.stream_range().start;
            let index = self.kept_index();

            let first_kept = index
                .layout
                .first_open
                .and_then(|first| index.numbers(from.max(first)).next());
            let first = first_kept.unwrap_or(from.max(stream_start));
            let result = match first_kept {
                Some(_) => self.read_kept(&index, first, limit),
                None => self.read_stream(first, limit),
            };

            match result {
                // The records were moved or trimmed during the read.
                Err(StoredReadError::Log(LogReadError::Trimmed { .. }))
                    if self.stream_range().start != stream_start || self.kept_index() != index => {}
                result => return result.map_err(|error| corrupt_error(first, &error)),
            }
        }
    }

    /// Reads from the queue's own stream, where a dead letter's number is its sequence number.
    pub(super) fn read_stream(
        &self,
        first: u64,
        limit: LogReadLimit,
    ) -> Result<Vec<StoredDeadLetter>, StoredReadError> {
        let records =
            self.log
                .log()
                .read(self.stream, Seq(first), limit, ReadVisibility::Durable)?;
        let stored = records.into_iter().map(|record| StoredDeadLetter {
            number: record.seq.0,
            record: record.payload,
        });
        Ok(stored.collect())
    }

    /// Reads kept dead letters, starting with `first`, which must be one.
    pub(super) fn read_kept(
        &self,
        index: &KeptIndex,
        first: u64,
        mut limit: LogReadLimit,
    ) -> Result<Vec<StoredDeadLetter>, StoredReadError> {
        if limit.records == 0 {
            return Ok(Vec::new());
        }

        let log = self.log.log();
        let range = index.locate(first);
        let stream = log
            .find_stream(&keys::kept_dead_letters(&self.workflow, range.stream))
            .ok_or(StoredReadError::Misplaced)?;
        limit.records = limit.records.min(range.len() as usize);
        let records = log.read(stream, Seq(range.first), limit, ReadVisibility::Durable)?;

        // I6: each record starts with its number, so a damaged index never serves the wrong one.
        let stored: Vec<_> = records
            .iter()
            .zip(index.numbers(first))
            .take_while(|(record, number)| record.payload.starts_with(&number.to_le_bytes()))
            .map(|(record, number)| StoredDeadLetter {
                number,
                record: record.payload.slice(size_of::<u64>()..),
            })
            .collect();
        if stored.is_empty() {
            return Err(StoredReadError::Misplaced);
        }
        Ok(stored)
    }
}
