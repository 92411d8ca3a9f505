//! A buffer backed by a stream in the write-ahead log.

use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering},
};

use hermod_sdk::{Message, Position, Text};
use hermod_wal::{AppendTicket, Batch, LogReadLimit, ReadVisibility, Seq, StreamId};

use super::{BufferEntry, BufferRead, BufferReadError, ChunkLimit, LostRange};
use crate::storage::{
    envelope::{self, ReplayOf, RowSchemaEncoding},
    log::{DataLog, LogError},
    row_schemas::BufferRowSchemas,
    source_position,
};

/// A reader within this many records of the log's end is served from memory, without a blocking thread.
const NEAR_END_RECORDS: u64 = 2048;

pub(crate) struct FileBuffer {
    log: DataLog,
    name: Text,
    stream: StreamId,
    row_schemas: Arc<BufferRowSchemas>,
    // 0 until the first message arrives.
    newest_ms: AtomicI64,
}

impl FileBuffer {
    pub(crate) fn new(log: DataLog, name: Text, stream: StreamId) -> Self {
        let row_schemas = Arc::new(BufferRowSchemas::new(log.log().clone(), name.clone()));
        Self {
            log,
            name,
            stream,
            row_schemas,
            newest_ms: AtomicI64::new(0),
        }
    }

    pub(crate) fn name(&self) -> &Text {
        &self.name
    }

    pub(crate) fn stream_id(&self) -> StreamId {
        self.stream
    }

    pub(crate) fn log(&self) -> &hermod_wal::Log {
        self.log.log()
    }

    pub(crate) fn bounds(&self) -> (u64, u64) {
        self.log
            .log()
            .bounds(self.stream)
            .map_or((0, 0), |bounds| (bounds.first.0, bounds.next.0))
    }

    pub(crate) fn newest_ms(&self) -> i64 {
        self.newest_ms.load(Ordering::Relaxed)
    }

    /// Enqueues messages in one atomic batch, together with the source position that follows them
    /// and the name of its register.
    ///
    /// Returns the ticket and the sequence number after the last message. `bypass_quota` bypasses
    /// the workflow's quota.
    pub(crate) async fn enqueue(
        &self,
        messages: &[Message],
        position_entry: Option<(&str, &Position)>,
        bypass_quota: bool,
    ) -> Result<(AppendTicket, u64), LogError> {
        let enqueued = self.enqueue_with(messages, |batch| {
            if let Some((key, position)) = position_entry {
                // I2: the position is written atomically with the messages that precede it.
                source_position::put(batch, key, position);
            }
            if bypass_quota {
                batch.reserved();
            }
        });
        enqueued.await
    }

    /// Enqueues messages in one atomic batch, together with whatever `extend` adds to it.
    pub(crate) async fn enqueue_with(
        &self,
        messages: &[Message],
        extend: impl Fn(&mut Batch),
    ) -> Result<(AppendTicket, u64), LogError> {
        let bytes: usize = messages.iter().map(|message| message.size() + 64).sum();
        let ticket = self
            .log
            .enqueue(|| {
                let mut batch = Batch::with_capacity(bytes);
                let inline = self.row_schemas.register(messages, &mut batch);
                for message in messages {
                    let encoding = match message.row() {
                        Some(row) if inline.contains(&row.shape().id()) => {
                            RowSchemaEncoding::Inline
                        }
                        _ => RowSchemaEncoding::ById,
                    };
                    batch.append_with(self.stream, |out| {
                        envelope::encode(message, None, encoding, out);
                    });
                }
                extend(&mut batch);
                batch
            })
            .await?;
        let newest_ms = messages.iter().map(|message| message.ingest_time_ms).max();
        self.newest_ms
            .fetch_max(newest_ms.unwrap_or_default(), Ordering::Relaxed);
        let next = ticket.first(self.stream).map_or(0, |first| first.0) + messages.len() as u64;
        Ok((ticket, next))
    }

    /// Removes a register.
    pub(crate) async fn remove_register(&self, name: &str) -> Result<(), LogError> {
        let append = self.log.append(|| {
            let mut batch = Batch::new();
            batch.unset(name);
            batch.reserved();
            batch
        });
        append.await.map(drop)
    }

    pub(crate) fn replay_of(&self, seq: u64) -> Option<ReplayOf> {
        let one_record = LogReadLimit {
            records: 1,
            bytes: 1,
        };
        let log = self.log.log();
        // The buffer reader has already reported any unreadable record.
        let record = log.read(self.stream, Seq(seq), one_record, ReadVisibility::Durable);
        let record = record.ok()?.pop()?;
        let find_schema = |id| self.row_schemas.find(id);
        envelope::decode(&record.payload, &find_schema)
            .ok()?
            .replay?
            .origin
    }

    pub(crate) fn reader(&self, from: u64) -> FileBufferReader {
        FileBufferReader {
            log: self.log.clone(),
            name: self.name.clone(),
            stream: self.stream,
            row_schemas: self.row_schemas.clone(),
            reader: Some(self.log.log().reader(self.stream, Seq(from))),
            next: from,
        }
    }
}

pub(crate) struct FileBufferReader {
    log: DataLog,
    name: Text,
    stream: StreamId,
    row_schemas: Arc<BufferRowSchemas>,
    // Moved out while a blocking thread uses it. After a canceled read, it is recreated at `next`.
    reader: Option<hermod_wal::LogStreamReader>,
    next: u64,
}

impl FileBufferReader {
    pub(crate) async fn read(&mut self, limit: ChunkLimit) -> Result<BufferRead, BufferReadError> {
        let limit = LogReadLimit {
            records: limit.messages,
            bytes: limit.bytes,
        };
        let records = loop {
            let arrival = self.log.log().arrival(self.stream, Seq(self.next));
            arrival
                .await
                .map_err(|error| self.unreadable_error(error))?;
            match self.read_records(limit).await? {
                Ok(records) if records.is_empty() => {}
                Ok(records) => break records,
                Err(lost) => {
                    self.next = lost.to;
                    return Ok(BufferRead::Lost(lost));
                }
            }
        };
        let mut entries = Vec::with_capacity(records.len());
        let find_schema = self.row_schemas.finder();
        for record in records {
            let envelope = envelope::decode(&record.payload, &find_schema)
                .map_err(|error| self.unreadable_error(error))?;
            entries.push(BufferEntry {
                seq: record.seq.0,
                message: envelope.message,
                replay: envelope.replay,
            });
        }
        self.next = entries.last().map_or(self.next, |entry| entry.seq + 1);
        Ok(BufferRead::Entries(entries))
    }

    async fn read_records(
        &mut self,
        limit: LogReadLimit,
    ) -> Result<Result<Vec<hermod_wal::LogStreamRecord>, LostRange>, BufferReadError> {
        let from = Seq(self.next);
        let mut reader = match self.reader.take() {
            Some(reader) if reader.position() == from => reader,
            _ => self.log.log().reader(self.stream, from),
        };
        let end = self
            .log
            .log()
            .bounds(self.stream)
            .map_or(self.next, |bounds| bounds.next.0);
        let result = if end.saturating_sub(self.next) <= NEAR_END_RECORDS {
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
