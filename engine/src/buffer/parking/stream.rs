//! Reads a stream of parked records. Its own sequence numbers are called *positions*, to tell them
//! from those of the buffer. Every method that is not async blocks on disk I/O.

use std::ops::Range;

use hermod_sdk::Text;
use hermod_wal::{Log, LogReadError, LogReadLimit, LogStreamInfo, ReadVisibility, Seq, StreamId};

use crate::{
    buffer::{LostRange, kept::KeptReadError},
    primitives::stop::StopReason,
    storage::{parked::ParkedRecord, wire::WireError},
};

#[derive(Clone)]
pub(crate) struct ParkedStream {
    pub(super) log: Log,
    pub(super) id: StreamId,
    /// For error messages.
    pub(super) name: Text,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ParkedReadError {
    #[error(
        "records {} until {} of `{}` are damaged (segment {}, offset {}). Restart the workflow to continue after them",
        .0.from, .0.to, .0.stream, .0.segment, .0.offset
    )]
    Damaged(LostRange),
    #[error("`{stream}` ends at {position}")]
    Truncated { stream: Text, position: u64 },
    #[error(transparent)]
    Log(#[from] LogReadError),
    #[error(transparent)]
    Format(#[from] WireError),
    #[error(transparent)]
    Kept(#[from] KeptReadError),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
}

impl From<ParkedReadError> for StopReason {
    fn from(error: ParkedReadError) -> Self {
        Self::failed(format!("cannot read parked messages: {error}"))
    }
}

impl ParkedStream {
    pub(crate) fn new(log: &Log, info: &LogStreamInfo) -> Self {
        Self {
            log: log.clone(),
            id: info.id,
            name: info.name.as_str().into(),
        }
    }

    pub(crate) fn positions(&self) -> Range<u64> {
        self.log
            .bounds(self.id)
            .map_or(0..0, |bounds| bounds.first.0..bounds.next.0)
    }

    /// Reads at least one record.
    pub(super) fn read(
        &self,
        position: u64,
        limit: LogReadLimit,
    ) -> Result<Vec<ParkedRecord>, ParkedReadError> {
        let stream = self.name.clone();
        match self
            .log
            .read(self.id, Seq(position), limit, ReadVisibility::Durable)
        {
            Ok(records) if records.is_empty() => {
                Err(ParkedReadError::Truncated { stream, position })
            }
            Ok(records) => records
                .iter()
                .map(|record| Ok(ParkedRecord::decode(&record.payload)?))
                .collect(),
            // A replicated log fails all operations while another replica repairs the damage.
            Err(LogReadError::Damaged {
                from,
                to,
                segment,
                offset,
                ..
            }) if self.log.space().is_ok() => Err(ParkedReadError::Damaged(LostRange {
                stream,
                from: from.0,
                to: to.0,
                segment,
                offset,
            })),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the first undamaged record from a position on, with its own position.
    pub(super) fn first_from(
        &self,
        position: u64,
    ) -> Result<Option<(u64, ParkedRecord)>, ParkedReadError> {
        let found = self.read_undamaged(
            position,
            LogReadLimit {
                records: 1,
                bytes: 1,
            },
        )?;
        Ok(found.map(|(position, mut records)| (position, records.swap_remove(0))))
    }

    /// Like [`Self::first_from`], but also returns the records that follow it.
    pub(crate) fn read_undamaged(
        &self,
        mut position: u64,
        limit: LogReadLimit,
    ) -> Result<Option<(u64, Vec<ParkedRecord>)>, ParkedReadError> {
        while position < self.positions().end {
            match self.read(position, limit) {
                Ok(records) => return Ok(Some((position, records))),
                Err(ParkedReadError::Damaged(lost)) => position = lost.to,
                Err(ParkedReadError::Log(LogReadError::Trimmed { first })) => position = first.0,
                // The rest is still being written.
                Err(ParkedReadError::Truncated { .. }) => break,
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Like [`Self::read_undamaged`], on a thread that may block.
    pub(crate) async fn read_from(
        &self,
        position: u64,
        limit: LogReadLimit,
    ) -> Result<Option<(u64, Vec<ParkedRecord>)>, ParkedReadError> {
        let stream = self.clone();
        tokio::task::spawn_blocking(move || stream.read_undamaged(position, limit)).await?
    }

    /// Returns the position of the first undamaged record whose sequence number fails a test, or
    /// else the end. The records that pass it must come first.
    pub(crate) fn partition_point(
        &self,
        passes: impl Fn(u64) -> bool,
    ) -> Result<u64, ParkedReadError> {
        self.partition_point_from(self.positions().start, passes)
    }

    /// Like [`Self::partition_point`], but ignores the records before a position.
    pub(crate) fn partition_point_from(
        &self,
        start: u64,
        passes: impl Fn(u64) -> bool,
    ) -> Result<u64, ParkedReadError> {
        let mut unknown = start..self.positions().end;
        let mut point = unknown.end;
        while !unknown.is_empty() {
            let middle = unknown.start.midpoint(unknown.end);
            match self.first_from(middle)? {
                Some((position, record)) if passes(record.seq) => unknown.start = position + 1,
                failing => {
                    point = failing.map_or(point, |(position, _)| position);
                    unknown.end = middle;
                }
            }
        }
        Ok(point)
    }
}
