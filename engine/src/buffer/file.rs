//! A buffer backed by a stream in the write-ahead log.

mod reader;

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use hermod_sdk::{Message, Position, Text};
use hermod_wal::{AppendTicket, Batch, LogReadLimit, ReadVisibility, Seq, StreamId};

use super::kept::KeptMessages;
use crate::{
    primitives::mutex::Mutex,
    storage::{
        block,
        envelope::{self, ReplayOf, RowSchemaEncoding},
        keys,
        log::{DataLog, LogError},
        row_schemas::BufferRowSchemas,
        sink_renames::SinkRenames,
        source_position,
    },
};

pub(crate) use reader::FileBufferReader;

pub(crate) struct FileBuffer {
    log: DataLog,
    name: Text,
    stream: StreamId,
    row_schemas: Arc<BufferRowSchemas>,
    renames: Arc<SinkRenames>,
    kept: Arc<KeptMessages>,
    // 0 until the first message arrives.
    newest_ms: AtomicI64,
    /// The replays among the parked records that are being delivered, which the stream may no longer
    /// have. Each comes with the number of its records.
    parked_replays: Mutex<HashMap<u64, (ReplayOf, usize)>>,
}

impl FileBuffer {
    pub(crate) fn new(log: DataLog, name: Text, stream: StreamId) -> Self {
        let row_schemas = Arc::new(BufferRowSchemas::new(log.log().clone(), name.clone()));
        let workflow = keys::scope_of(&name).unwrap_or_default();
        Self {
            renames: Arc::new(SinkRenames::read(log.log(), workflow)),
            kept: Arc::new(KeptMessages::new(log.clone(), name.clone(), stream)),
            log,
            name,
            stream,
            row_schemas,
            newest_ms: AtomicI64::new(0),
            parked_replays: Mutex::default(),
        }
    }

    pub(crate) fn renames(&self) -> &SinkRenames {
        &self.renames
    }

    pub(crate) fn kept(&self) -> &Arc<KeptMessages> {
        &self.kept
    }

    pub(super) fn row_schemas(&self) -> &BufferRowSchemas {
        &self.row_schemas
    }

    /// Returns how much of its quota the workflow uses, with 1 for all.
    pub(crate) fn quota_share(&self) -> f64 {
        let usage = self.log().quota_usage(self.stream);
        usage.map_or(0.0, |usage| {
            usage.used_bytes as f64 / usage.limit_bytes.max(1) as f64
        })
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

    /// Returns whether the log's limits are generous enough for blocks, which cannot be split.
    pub(crate) fn fits_blocks(&self) -> bool {
        /// Twice the largest block that a source emits.
        const BYTES_MIN: usize = 2 << 20;

        let quota = self.log().quota_usage(self.stream);
        self.log().batch_bytes_max() >= BYTES_MIN
            && quota.is_none_or(|quota| quota.limit_bytes >= BYTES_MIN as u64)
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
        let rows: usize = messages.iter().map(Message::row_count).sum();
        let bytes = messages.iter().map(Message::size).sum::<usize>() + 64 * rows;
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
                    match message.block() {
                        Some(carried) => {
                            block::append(message, carried, encoding, self.stream, &mut batch);
                        }
                        None => batch.append_with(self.stream, |out| {
                            envelope::encode(message, None, encoding, out);
                        }),
                    }
                }
                extend(&mut batch);
                batch
            })
            .await?;
        let newest_ms = messages.iter().map(|message| message.ingest_time_ms).max();
        self.newest_ms
            .fetch_max(newest_ms.unwrap_or_default(), Ordering::Relaxed);
        let next = ticket.first(self.stream).map_or(0, |first| first.0) + rows as u64;
        Ok((ticket, next))
    }

    /// Removes a register.
    pub(crate) async fn remove_register(&self, name: &str) -> Result<(), LogError> {
        self.log.write_reserved(|batch| batch.unset(name)).await
    }

    pub(super) fn remember_parked_replay(&self, seq: u64, origin: ReplayOf) {
        self.parked_replays
            .lock()
            .entry(seq)
            .or_insert((origin, 0))
            .1 += 1;
    }

    /// Returns whether this was the last loaded record of a replay.
    pub(super) fn forget_parked_replay(&self, seq: u64) -> bool {
        let mut replays = self.parked_replays.lock();
        let Some((origin, records)) = replays.remove(&seq) else {
            return false;
        };
        if records > 1 {
            replays.insert(seq, (origin, records - 1));
        }
        records == 1
    }

    pub(crate) fn replay_of(&self, seq: u64) -> Option<ReplayOf> {
        if let Some((origin, _)) = self.parked_replays.lock().get(&seq) {
            return Some(*origin);
        }

        let one_record = LogReadLimit {
            records: 1,
            bytes: 1,
        };
        let log = self.log.log();
        // The buffer reader has already reported any unreadable record.
        let record = log.read(self.stream, Seq(seq), one_record, ReadVisibility::Durable);
        let Ok(mut records) = record else {
            return self.kept.replay_of(seq);
        };
        let record = records.pop()?;
        let find_schema = |id| self.row_schemas.find(id);
        envelope::decode(&record.payload, &find_schema)
            .ok()?
            .replay?
            .origin
    }
}
