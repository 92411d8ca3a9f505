//! Buffers messages between ingest and delivery.
//!
//! A [`RingBuffer`] keeps them in memory and supports only acknowledgment level `delivered`. A
//! [`FileBuffer`] is a stream in the write-ahead log. Both assign contiguous sequence numbers,
//! serve any number of readers, and free messages once every sink has passed them.
//! A [`remote`] buffer is a file buffer whose log is stored in an external system.
//!
//! [`progress`] tracks how far each sink has come, [`checkpoint`] persists that and trims the
//! buffer, and [`ownership`] and [`orphaned`] cover a workflow that moves between nodes. [`intents`]
//! keeps what sinks have begun to write since the last checkpoint. [`compaction`] frees what a queue has
//! finished ahead of its cursor.

pub(crate) mod attempts;
pub(crate) mod checkpoint;
pub(crate) mod compaction;
mod file;
pub(crate) mod former_offsets;
pub(crate) mod former_steps;
pub(crate) mod intents;
pub(crate) mod kept;
pub(crate) mod key_history;
pub(crate) mod migration;
pub(crate) mod orphaned;
pub(crate) mod outcomes;
pub(crate) mod ownership;
pub(crate) mod parking;
pub(crate) mod progress;
pub(crate) mod remote;
pub(crate) mod retention;
mod ring;
pub(crate) mod seek;
pub(crate) mod shortage;
pub(crate) mod sink_watermark;
pub(crate) mod table_store;
pub(crate) mod target_offset;
pub(crate) mod tombstone;

use std::sync::Arc;

use hermod_sdk::{Message, Text};

use crate::{
    primitives::stop::StopReason,
    storage::{
        envelope::{MessageEnvelope, ReplayInfo, ReplayOf},
        parked::ParkedRecord,
        sink_renames::{SinkRenames, readdress},
    },
};

pub(crate) use file::FileBuffer;
pub(crate) use ring::{RingBuffer, RingLimits};

/// One message in a buffer.
#[derive(Clone, Debug)]
pub(crate) struct BufferEntry {
    pub(crate) seq: u64,
    pub(crate) message: Message,
    pub(crate) replay: Option<ReplayInfo>,
}

impl BufferEntry {
    /// Returns the entry that a parked record was made of, if it is kept.
    pub(crate) fn of_parked(record: &ParkedRecord) -> Option<Self> {
        let MessageEnvelope { message, replay } = record.input.clone()?;
        Some(Self {
            seq: record.seq,
            message,
            replay,
        })
    }

    /// Addresses a replay in the buffer `stream` to the latest IDs of its sinks.
    pub(crate) fn follow_renames(&mut self, renames: &SinkRenames, stream: &str) {
        if let Some(replay) = &mut self.replay {
            readdress(replay.target.sinks_mut(), &mut self.message, |id| {
                renames.of_replay(id, stream, self.seq)
            });
        }
    }

    /// Returns the first sequence number that the entry covers. It differs from `seq` for a block.
    pub(crate) fn first_seq(&self) -> u64 {
        self.seq + 1 - self.message.row_count() as u64
    }
}

/// Decides, by the sequence number of its last row, whether a reader returns a block whole.
pub(crate) type BlockFilter = Arc<dyn Fn(u64) -> bool + Send + Sync>;

/// Size limits for a single buffer read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ChunkLimit {
    pub(crate) messages: usize,
    pub(crate) bytes: usize,
}

/// A range of messages lost to log corruption (I6).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LostRange {
    pub(crate) stream: Text,
    /// First lost sequence number.
    pub(crate) from: u64,
    /// Exclusive end of the range.
    pub(crate) to: u64,
    pub(crate) segment: u64,
    /// Offset in the segment file at which the corruption starts.
    pub(crate) offset: u64,
}

/// The result of a buffer read.
#[derive(Clone, Debug)]
pub(crate) enum BufferRead {
    /// One or more messages.
    Entries(Vec<BufferEntry>),
    /// Unreadable messages. The next read continues after them.
    Lost(LostRange),
}

/// A fatal read error that stops the workflow.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BufferReadError {
    #[error("cannot read buffer stream `{stream}` at sequence number {seq}: {reason}")]
    Unreadable {
        stream: Text,
        seq: u64,
        reason: String,
    },
}

/// An in-memory or file-backed buffer.
#[derive(Clone)]
pub(crate) enum WorkflowBuffer {
    Ring(Arc<RingBuffer>),
    File(Arc<FileBuffer>),
}

impl WorkflowBuffer {
    /// Returns the stream name, which identifies this buffer's sequence numbers to sinks.
    pub(crate) fn stream(&self) -> &Text {
        match self {
            Self::Ring(ring) => ring.name(),
            Self::File(file) => file.name(),
        }
    }

    /// Returns the first retained sequence number and the next one to be assigned.
    pub(crate) fn bounds(&self) -> (u64, u64) {
        match self {
            Self::Ring(ring) => ring.bounds(),
            Self::File(file) => file.bounds(),
        }
    }

    /// Returns the ingest time of the newest message, in milliseconds since the Unix epoch, or
    /// `None` if none has arrived in this run.
    pub(crate) fn newest_ms(&self) -> Option<i64> {
        let newest_ms = match self {
            Self::Ring(ring) => ring.newest_ms(),
            Self::File(file) => file.newest_ms(),
        };
        (newest_ms > 0).then_some(newest_ms)
    }

    /// Returns the ring if this is an in-memory buffer.
    pub(crate) fn ring(&self) -> Option<Arc<RingBuffer>> {
        match self {
            Self::Ring(ring) => Some(ring.clone()),
            Self::File(_) => None,
        }
    }

    /// Returns the dead letter that a buffered message was replayed from, if any. Called rarely:
    /// only for messages that fail.
    pub(crate) fn replay_of(&self, seq: u64) -> Option<ReplayOf> {
        match self {
            Self::Ring(ring) => ring.replay_of(seq),
            Self::File(file) => file.replay_of(seq),
        }
    }

    /// Creates a reader that starts at `from`.
    ///
    /// It converts blocks to rows, except those that `block_filter` accepts. Such a block is one
    /// entry with the sequence number of its last row, and shares a read only with other blocks.
    pub(crate) fn reader(&self, from: u64, block_filter: Option<BlockFilter>) -> BufferReader {
        match self {
            Self::Ring(ring) => BufferReader::Ring(ring.clone(), from),
            Self::File(file) => BufferReader::File(Box::new(file::FileBufferReader::new(
                file,
                from,
                block_filter,
            ))),
        }
    }

    /// Like [`Self::reader`], but also finds the messages that compaction has kept. It leaves out those that
    /// all sinks have finished, or returns the last of them as a message for no sink.
    pub(crate) fn backlog_reader(
        &self,
        from: u64,
        block_filter: Option<BlockFilter>,
    ) -> BufferReader {
        match (self, self.reader(from, block_filter)) {
            (Self::File(file), BufferReader::File(reader)) => {
                BufferReader::File(Box::new(reader.with_kept(file.kept().clone())))
            }
            (_, reader) => reader,
        }
    }
}

/// Reads a buffer in order.
pub(crate) enum BufferReader {
    Ring(Arc<RingBuffer>, u64),
    File(Box<file::FileBufferReader>),
}

impl BufferReader {
    /// Makes a read that leaves out messages end before a sequence number, as far as that lies ahead.
    pub(crate) fn stop_before(&mut self, seq: u64) {
        if let Self::File(reader) = self {
            reader.stop_before(seq);
        }
    }

    /// Waits for at least one message and returns what is available, up to the limit. Corrupt
    /// ranges are reported (I6).
    ///
    /// # Cancel safety
    /// Dropping the future skips no messages.
    pub(crate) async fn read(&mut self, limit: ChunkLimit) -> Result<BufferRead, BufferReadError> {
        match self {
            Self::Ring(ring, next) => {
                let entries = ring.read(*next, limit).await;
                *next = entries.last().map_or(*next, |entry| entry.seq + 1);
                Ok(BufferRead::Entries(entries))
            }
            Self::File(reader) => reader.read(limit).await,
        }
    }
}

impl From<BufferReadError> for StopReason {
    fn from(error: BufferReadError) -> Self {
        Self::failed(error.to_string())
    }
}
