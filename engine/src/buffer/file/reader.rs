//! Reads a file buffer in order. Blocks become rows here, unless the reader has asked for them.

use std::sync::Arc;

use hermod_formats::internal::block::expand;
use hermod_sdk::{Message, Text};
use hermod_wal::{LogReadLimit, LogStreamRecord, Seq, StreamId};

use super::FileBuffer;
use crate::{
    buffer::{
        BlockFilter, BufferEntry, BufferRead, BufferReadError, ChunkLimit, LostRange,
        kept::{KeptMessages, KeptRead},
    },
    primitives::clock,
    storage::{
        block,
        envelope::{self, MessageEnvelope, ReplayInfo, ReplayTarget},
        log::DataLog,
        row_schemas::BufferRowSchemas,
        sink_renames::SinkRenames,
        wire::WireError,
    },
};

/// A reader within this many records of the log's end is served from memory, without a blocking thread.
const NEAR_END_RECORDS: u64 = 2048;

/// I9: maximum number of blocks per read. A sink's queue then holds all of its next batch.
const BLOCKS_MAX: usize = 8;

const ONE_RECORD: LogReadLimit = LogReadLimit {
    records: 1,
    bytes: 1,
};

pub(crate) struct FileBufferReader {
    log: DataLog,
    name: Text,
    stream: StreamId,
    row_schemas: Arc<BufferRowSchemas>,
    renames: Arc<SinkRenames>,
    // Moved out while a blocking thread uses it. After a canceled read, it is recreated at `next`.
    reader: Option<hermod_wal::LogStreamReader>,
    next: u64,
    block_filter: Option<BlockFilter>,
    /// Whether another block probably follows, whose placeholders need not all be read.
    is_after_block: bool,
    /// Set if it also reads what compaction has kept.
    kept: Option<Arc<KeptMessages>>,
    /// A read of those ends here.
    stop: u64,
}

impl FileBufferReader {
    pub(crate) fn new(buffer: &FileBuffer, from: u64, block_filter: Option<BlockFilter>) -> Self {
        Self {
            log: buffer.log.clone(),
            name: buffer.name.clone(),
            stream: buffer.stream,
            row_schemas: buffer.row_schemas.clone(),
            renames: buffer.renames.clone(),
            reader: None,
            next: from,
            block_filter,
            is_after_block: false,
            kept: None,
            stop: 0,
        }
    }

    pub(crate) fn with_kept(self, kept: Arc<KeptMessages>) -> Self {
        Self {
            kept: Some(kept),
            ..self
        }
    }

    /// Leaves replays addressed as they are stored.
    pub(crate) fn without_renames(self) -> Self {
        Self {
            renames: Arc::default(),
            ..self
        }
    }

    pub(crate) fn stop_before(&mut self, seq: u64) {
        self.stop = seq;
    }

    pub(crate) async fn read(&mut self, limit: ChunkLimit) -> Result<BufferRead, BufferReadError> {
        let read = match self.read_at_next(limit).await {
            Ok(read) => read,
            Err(error) => Box::pin(self.read_kept(limit)).await?.ok_or(error)?,
        };
        // Only now, so that a canceled read skips nothing.
        self.next = match &read {
            BufferRead::Entries(entries) => entries.last().map_or(self.next, |entry| entry.seq + 1),
            BufferRead::Lost(lost) => lost.to,
        };
        Ok(read)
    }

    /// Returns `None` unless compaction has taken the next message out of the stream.
    async fn read_kept(
        &mut self,
        limit: ChunkLimit,
    ) -> Result<Option<BufferRead>, BufferReadError> {
        let Some(kept) = self.kept.clone().filter(|kept| kept.moves() > 0) else {
            return Ok(None);
        };
        let end = if self.stop > self.next {
            self.stop
        } else {
            u64::MAX
        };
        let limit = LogReadLimit {
            records: limit.messages,
            bytes: limit.bytes,
        };

        let read = kept.read(self.next..end, limit).await;
        let entries = match read.map_err(|error| self.unreadable_error(error))? {
            KeptRead::Buffered => return Ok(None),
            KeptRead::Lost(lost) => return Ok(Some(BufferRead::Lost(lost))),
            KeptRead::Gap(until) => vec![message_for_no_sink(until - 1)],
            KeptRead::Records(records) => {
                let find_schema = self.row_schemas.finder();
                let entries = records.iter().map(|record| {
                    let envelope = envelope::decode(&record.envelope, &find_schema)?;
                    Ok(self.entry(record.seq, envelope))
                });
                let entries: Result<_, WireError> = entries.collect();
                entries.map_err(|error| self.unreadable_error(error))?
            }
        };
        Ok(Some(BufferRead::Entries(entries)))
    }

    fn entry(&self, seq: u64, envelope: MessageEnvelope) -> BufferEntry {
        let mut entry = BufferEntry {
            seq,
            message: envelope.message,
            replay: envelope.replay,
        };
        entry.follow_renames(&self.renames, &self.name);
        entry
    }

    async fn read_at_next(&mut self, limit: ChunkLimit) -> Result<BufferRead, BufferReadError> {
        loop {
            let arrival = self.log.log().arrival(self.stream, Seq(self.next));
            arrival
                .await
                .map_err(|error| self.unreadable_error(error))?;

            let is_peek = std::mem::take(&mut self.is_after_block);
            let log_limit = if is_peek {
                ONE_RECORD
            } else {
                LogReadLimit {
                    records: limit.messages,
                    bytes: limit.bytes,
                }
            };
            let records = match self.read_records(self.next, log_limit).await? {
                Ok(records) => records,
                Err(lost) => return Ok(BufferRead::Lost(lost)),
            };

            match records.first().map(|first| block::distance(&first.payload)) {
                Some(Some(distance)) => {
                    return self.read_from_block(self.next + distance, limit).await;
                }
                Some(None) if !is_peek => return self.decode_messages(&records),
                _ => {}
            }
        }
    }

    /// Decodes the records up to the first block.
    fn decode_messages(&self, records: &[LogStreamRecord]) -> Result<BufferRead, BufferReadError> {
        let mut entries = Vec::with_capacity(records.len());
        let find_schema = self.row_schemas.finder();
        for record in records
            .iter()
            .take_while(|record| block::distance(&record.payload).is_none())
        {
            let envelope = envelope::decode(&record.payload, &find_schema)
                .map_err(|error| self.unreadable_error(error))?;
            entries.push(self.entry(record.seq.0, envelope));
        }
        Ok(BufferRead::Entries(entries))
    }

    /// Reads from the block that ends at `last_seq`: its remaining rows, or it and the next blocks.
    async fn read_from_block(
        &mut self,
        last_seq: u64,
        limit: ChunkLimit,
    ) -> Result<BufferRead, BufferReadError> {
        self.is_after_block = true;
        let entry = match self.read_block(last_seq).await? {
            Ok(entry) => entry,
            // I6: all rows of a block are lost with its data.
            Err(lost) => {
                return Ok(BufferRead::Lost(LostRange {
                    from: self.next,
                    ..lost
                }));
            }
        };

        let remaining = (last_seq + 1 - self.next) as usize;
        let passed = entry
            .message
            .row_count()
            .checked_sub(remaining)
            .ok_or_else(|| self.unreadable_error("the row is not in its block"))?;
        if passed == 0 && self.keeps_block(last_seq) {
            return self
                .add_following_blocks(entry)
                .await
                .map(BufferRead::Entries);
        }

        let rows = expand(&entry.message).map_err(|error| self.unreadable_error(error))?;
        let entries = (self.next..)
            .zip(rows.into_iter().skip(passed).take(limit.messages))
            .map(|(seq, message)| BufferEntry {
                seq,
                message,
                replay: None,
            });
        Ok(BufferRead::Entries(entries.collect()))
    }

    /// Collects the blocks that are available now. Whatever else follows, including damage, is left
    /// to the next read.
    async fn add_following_blocks(
        &mut self,
        first: BufferEntry,
    ) -> Result<Vec<BufferEntry>, BufferReadError> {
        let mut next = first.seq + 1;
        let mut entries = vec![first];
        while entries.len() < BLOCKS_MAX
            && let Ok(records) = self.read_records(next, ONE_RECORD).await?
            && let Some(distance) = records
                .first()
                .and_then(|record| block::distance(&record.payload))
            && self.keeps_block(next + distance)
            && let Ok(entry) = self.read_block(next + distance).await?
            && entry.message.row_count() as u64 == distance + 1
        {
            next = entry.seq + 1;
            entries.push(entry);
        }
        Ok(entries)
    }

    fn keeps_block(&self, last_seq: u64) -> bool {
        self.block_filter
            .as_ref()
            .is_some_and(|keeps| keeps(last_seq))
    }

    async fn read_block(
        &mut self,
        last_seq: u64,
    ) -> Result<Result<BufferEntry, LostRange>, BufferReadError> {
        let records = match self.read_records(last_seq, ONE_RECORD).await? {
            Ok(records) => records,
            Err(lost) => return Ok(Err(lost)),
        };
        let record = records
            .first()
            .ok_or_else(|| self.unreadable_error("the stream ends within a block"))?;
        let message = block::decode(&record.payload, &|id| self.row_schemas.find(id))
            .map_err(|error| self.unreadable_error(error))?;
        Ok(Ok(BufferEntry {
            seq: last_seq,
            message,
            replay: None,
        }))
    }

    async fn read_records(
        &mut self,
        seq: u64,
        limit: LogReadLimit,
    ) -> Result<Result<Vec<LogStreamRecord>, LostRange>, BufferReadError> {
        let from = Seq(seq);
        let mut reader = match self.reader.take() {
            Some(mut reader) if reader.position() <= from => {
                reader.seek(from);
                reader
            }
            _ => self.log.log().reader(self.stream, from),
        };
        let end = self
            .log
            .log()
            .bounds(self.stream)
            .map_or(self.next, |bounds| bounds.next.0);
        let result = if end.saturating_sub(seq) <= NEAR_END_RECORDS {
            let result = reader.read(limit);
            self.reader = Some(reader);
            result
        } else {
            let read = tokio::task::spawn_blocking(move || {
                let result = reader.read(limit);
                (reader, result)
            });
            let (reader, result) = read.await.map_err(|error| self.unreadable_error(error))?;
            self.reader = Some(reader);
            result
        };
        match result {
            Ok(records) => Ok(Ok(records)),
            // A replicated log fails all operations while another replica repairs the damage.
            Err(error) if self.log.log().space().is_err() => Err(self.unreadable_error(error)),
            // I6: corruption is reported to the caller, which decides how to handle it. It is never
            // skipped silently.
            Err(hermod_wal::LogReadError::Damaged {
                from,
                to,
                segment,
                offset,
                ..
            }) => Ok(Err(LostRange {
                stream: self.name.clone(),
                from: from.0,
                to: to.0,
                segment,
                offset,
            })),
            Err(error) => Err(self.unreadable_error(error)),
        }
    }

    fn unreadable_error(&self, reason: impl std::fmt::Display) -> BufferReadError {
        let reason = reason.to_string();
        BufferReadError::Unreadable {
            stream: self.name.clone(),
            seq: self.next,
            reason,
        }
    }
}

/// Lets the cursors pass finished messages that the buffer no longer has.
fn message_for_no_sink(seq: u64) -> BufferEntry {
    let mut message = Message::new("", "");
    message.ingest_time_ms = clock::now_ms();
    BufferEntry {
        seq,
        message,
        replay: Some(ReplayInfo {
            target: ReplayTarget::Sinks(Vec::new()),
            origin: None,
        }),
    }
}
