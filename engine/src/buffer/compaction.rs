//! Frees the deleted messages that a queue's buffer has behind postponed ones (I9, I15).
//!
//! A buffer is trimmed up to the lowest cursor, and parking lets that pass only so many keys. Compaction
//! moves every message that a sink still [`needs`] to the [kept](super::kept) ones, and trims the buffer
//! beyond the cursor. Each write does both for some messages, so a crash may end it at any point.

mod needs;

use std::{collections::VecDeque, ops::Range, sync::Arc, time::Duration};

use hermod_sdk::Text;
use hermod_wal::LogReadLimit;
use tokio::{
    task::{JoinError, spawn_blocking},
    time::{Instant, sleep},
};

use super::{
    BufferRead, BufferReadError, ChunkLimit, FileBuffer,
    checkpoint::Checkpointer,
    file::FileBufferReader,
    kept::{self, KeptRead, KeptReadError},
    parking::{ParkedReadError, ParkedStream},
    progress::DeliveryProgress,
    retention::AMPLE_FREE_BYTES,
};
use crate::{
    primitives::{
        gates::{FormatGates, GatedFormat},
        stop::StopReason,
    },
    storage::{
        envelope::MessageEnvelope, kept::KeptRecord, keys, log::LogError, parked,
        receipts::ReceiptRegister,
    },
};
use needs::SinkNeeds;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long deleted messages may stay while there is space.
const PATIENCE: Duration = Duration::from_mins(5);

/// From this share of a limit on, they go at once.
const SHORT_SHARE: f64 = 0.5;

/// They must then be one in this many of the buffer's messages, because most of a backlog is unread.
const GAIN_DIVISOR: u64 = 16;

/// After a compaction, the next one waits this many times as long as it took.
const PAUSE_FACTOR: u32 = 4;

/// I9: the most messages that are kept. Each takes 8 bytes of memory.
const KEPT_MAX: usize = 1_000_000;

/// How much one write moves, unless the log's segments are small.
const WRITE_BYTES: usize = 1 << 20;

/// Messages that are at most this far apart are read together.
const READ_GAP_MAX: u64 = 16;

pub(crate) struct BufferCompactor {
    pub(crate) buffer: Arc<FileBuffer>,
    pub(crate) scope: Text,
    /// The ID of each sink.
    pub(crate) sinks: Vec<Text>,
    /// The lowest `max_backlog_bytes` of the queues.
    pub(crate) bytes_max: Option<u64>,
    pub(crate) progress: Arc<DeliveryProgress>,
    pub(crate) checkpoint: Arc<Checkpointer>,
    pub(crate) gates: FormatGates,
}

/// What a compaction keeps.
struct CompactionPlan {
    sinks: Vec<SinkNeeds>,
    /// In ascending order.
    seqs: Vec<u64>,
    /// The buffer's stream then begins here.
    until: u64,
    /// How many messages it drops.
    dropped: u64,
}

#[derive(Debug, thiserror::Error)]
enum CompactionError {
    #[error("messages from {} to before {} are damaged", .0.start, .0.end)]
    Damaged(Range<u64>),
    #[error(transparent)]
    Buffer(#[from] BufferReadError),
    #[error(transparent)]
    Kept(#[from] KeptReadError),
    #[error(transparent)]
    Parked(#[from] ParkedReadError),
    #[error(transparent)]
    Write(#[from] LogError),
    #[error(transparent)]
    Task(#[from] JoinError),
    #[error("{0}")]
    Checkpoint(StopReason),
}

impl BufferCompactor {
    /// Runs until the future is dropped.
    pub(crate) async fn run(self) -> Result<(), StopReason> {
        let mut due_at = Instant::now() + PATIENCE;
        // A cursor that is still below this at that time is held by a postponed message.
        let mut end = self.buffer.bounds().1;
        let mut has_failed = false;
        loop {
            sleep(CHECK_INTERVAL).await;
            let started = Instant::now();
            let mut is_overdue = false;
            if started >= due_at {
                is_overdue = self.lowest_cursor() < end || self.buffer.kept().bytes() > 0;
                end = self.buffer.bounds().1;
                due_at = started + PATIENCE;
            }

            match Box::pin(self.compact_if_due(is_overdue)).await {
                Ok(()) => has_failed = false,
                Err(CompactionError::Write(error)) if kept::is_uncertain(&error) => {
                    return Err(StopReason::failed(format!(
                        "cannot compact the buffer: {error}"
                    )));
                }
                Err(_) if has_failed => {}
                Err(error) => {
                    has_failed = true;
                    tracing::warn!(
                        name: "cannot free a queue's deleted messages",
                        workflow = %self.scope, %error,
                        "cannot free a queue's deleted messages yet; they stay in the buffer"
                    );
                }
            }
            sleep(started.elapsed() * PAUSE_FACTOR).await;
        }
    }

    async fn compact_if_due(&self, is_overdue: bool) -> Result<(), CompactionError> {
        let (first, end) = self.buffer.bounds();
        let has_kept = self.buffer.kept().bytes() > 0;
        let is_passed = has_kept && self.lowest_cursor() >= first;
        let share = self.share();
        if !self.gates.is_open(GatedFormat::QueueJournal)
            || !(is_overdue || is_passed || share >= SHORT_SHARE)
            || !(has_kept || self.is_overtaken())
        {
            return Ok(());
        }

        let plan = self.plan().await?;
        let kept = plan.seqs.len() as u64;
        // The less space is left, the more may be copied for each message that goes.
        let is_worthwhile = plan.dropped as f64 >= kept as f64 * (1.0 - share)
            && plan.dropped * GAIN_DIVISOR >= kept + end.saturating_sub(plan.until);
        if plan.dropped == 0 || !(is_overdue || is_passed || is_worthwhile) {
            return Ok(());
        }

        let moved = self.move_all(&plan).await;
        self.buffer.kept().remove_empty().await?;
        tracing::debug!(workflow = %self.scope, kept, dropped = plan.dropped, "compacted the buffer");
        moved
    }

    fn lowest_cursor(&self) -> u64 {
        self.progress.cursors().into_iter().min().unwrap_or(0)
    }

    fn is_overtaken(&self) -> bool {
        (0..self.sinks.len()).any(|sink| self.progress.with_settled(sink, |it| it.len() > 0))
    }

    /// Returns how much of the nearest limit is in use, with 1 for all.
    fn share(&self) -> f64 {
        let log = self.buffer.log();
        let of_backlog = self.bytes_max.map_or(0.0, |bytes_max| {
            let buffered = log.stream_bytes(self.buffer.stream_id()).unwrap_or(0);
            (buffered + self.buffer.kept().bytes()) as f64 / bytes_max.max(1) as f64
        });
        let of_disk = log.fullness_unless_free(AMPLE_FREE_BYTES);
        self.buffer.quota_share().max(of_backlog).max(of_disk)
    }

    async fn plan(&self) -> Result<CompactionPlan, CompactionError> {
        let sinks = self.needs().await?;
        let (first, _) = self.buffer.bounds();
        let reach = sinks.iter().map(SinkNeeds::reach).min().unwrap_or(0);
        let mut until = self.checkpoint.end_of_unretained(reach).await.max(first);

        let next_needed = |seq: u64| sinks.iter().map(|sink| sink.next_needed(seq)).min();
        for damaged in self.buffer.kept().damaged().await {
            // I6: it stays until each sink has reported it.
            if next_needed(damaged.start).is_some_and(|seq| seq < damaged.end) {
                return Err(CompactionError::Damaged(damaged));
            }
        }

        let mut seqs = self.buffer.kept().seqs().await;
        let stored = seqs.len() as u64;
        seqs.retain(|seq| sinks.iter().any(|sink| sink.needs(*seq)));

        let mut from = first;
        while let Some(seq) = next_needed(from).filter(|seq| *seq < until) {
            if seqs.len() >= KEPT_MAX {
                until = seq;
                break;
            }
            seqs.push(seq);
            from = seq + 1;
        }

        Ok(CompactionPlan {
            dropped: stored + (until - first) - seqs.len() as u64,
            sinks,
            seqs,
            until,
        })
    }

    async fn needs(&self) -> Result<Vec<SinkNeeds>, CompactionError> {
        let settled = self.progress.settled_by_sink();
        // I3: no cursor can go back from here on. The checkpoint also trims what parked keys have finished.
        self.checkpoint
            .write()
            .await
            .map_err(CompactionError::Checkpoint)?;

        let buffer = self.buffer.clone();
        let scope = self.scope.clone();
        let ids = self.sinks.clone();
        let scan = move || {
            let log = buffer.log();
            let streams = parked::streams(log, buffer.name());
            let mut sinks = Vec::new();
            for (id, (cursor, settled)) in ids.iter().zip(settled) {
                let register = log.register(&keys::receipts(&scope, id));
                let Some(ReceiptRegister::Journal { id: journal, .. }) =
                    register.and_then(|register| ReceiptRegister::decode(&register))
                else {
                    sinks.push(SinkNeeds::from_cursor(cursor));
                    continue;
                };

                let mut needs = SinkNeeds::of_queue(cursor, settled, journal);
                for info in &streams {
                    if *buffer.renames().of_parked(parked::sink_of(info)) == **id {
                        needs.add_parked(&ParkedStream::new(log, info))?;
                    }
                }
                sinks.push(needs);
            }
            Ok(sinks)
        };
        spawn_blocking(scan).await?
    }

    async fn move_all(&self, plan: &CompactionPlan) -> Result<(), CompactionError> {
        let kept = self.buffer.kept();
        kept.begin_stream().await?;

        let bytes_max = WRITE_BYTES.min(self.buffer.log().batch_bytes_max() / 4);
        let mut seqs = plan.seqs.as_slice();
        let mut unwritten: VecDeque<KeptRecord> = VecDeque::new();
        loop {
            let mut records: Vec<KeptRecord> = Vec::new();
            let mut bytes: usize = 0;
            loop {
                while unwritten.is_empty() && !seqs.is_empty() {
                    unwritten.extend(self.read(&mut seqs, bytes_max).await?);
                }
                let fits = |next: &mut KeptRecord| {
                    records.is_empty() || bytes + next.envelope.len() <= bytes_max
                };
                let Some(mut record) = unwritten.pop_front_if(fits) else {
                    break;
                };
                add_finished(&mut record, &plan.sinks);
                bytes += record.envelope.len();
                records.push(record);
            }

            let Some(next) = unwritten.front() else {
                let frees_disk = self.frees_segment(plan.until);
                return Ok(kept.replace(plan.until, &records, frees_disk).await?);
            };
            kept.replace(next.seq, &records, false).await?;
        }
    }

    /// Returns whether the buffer's stream has at least two segments' worth of messages below a number.
    fn frees_segment(&self, until: u64) -> bool {
        let log = self.buffer.log();
        let (first, end) = self.buffer.bounds();
        let bytes = log.stream_bytes(self.buffer.stream_id()).unwrap_or(0);
        let freed = bytes / (end - first).max(1) * until.saturating_sub(first);
        freed >= 2 * log.batch_bytes_max() as u64
    }

    /// Reads the first of some messages, and maybe more, and removes them from the list. One that a cursor has
    /// passed meanwhile may be left out.
    async fn read(
        &self,
        seqs: &mut &[u64],
        bytes: usize,
    ) -> Result<Vec<KeptRecord>, CompactionError> {
        let close = seqs.chunk_by(|a, b| b - a <= READ_GAP_MAX).next();
        let close = close.unwrap_or(seqs);
        let span = close[0]..close[close.len() - 1] + 1;
        let limit = LogReadLimit {
            records: (span.end - span.start) as usize,
            bytes,
        };

        let mut records = match self.buffer.kept().read(span.clone(), limit).await? {
            KeptRead::Records(records) => records,
            KeptRead::Lost(lost) => return Err(CompactionError::Damaged(lost.from..lost.to)),
            KeptRead::Gap(until) => {
                *seqs = &seqs[seqs.partition_point(|seq| *seq < until)..];
                return Ok(Vec::new());
            }
            KeptRead::Buffered => self.read_buffered(span.start, limit).await?,
        };

        let last = records.last().map_or(span.start, |record| record.seq);
        records.retain(|record| close.binary_search(&record.seq).is_ok());
        *seqs = &seqs[seqs.partition_point(|seq| *seq <= last)..];
        Ok(records)
    }

    async fn read_buffered(
        &self,
        from: u64,
        limit: LogReadLimit,
    ) -> Result<Vec<KeptRecord>, CompactionError> {
        let limit = ChunkLimit {
            messages: limit.records,
            bytes: limit.bytes,
        };
        let mut reader = FileBufferReader::new(&self.buffer, from, None).without_renames();
        let entries = match reader.read(limit).await {
            Ok(BufferRead::Entries(entries)) => entries,
            Ok(BufferRead::Lost(lost)) => return Err(CompactionError::Damaged(lost.from..lost.to)),
            Err(_) if from < self.buffer.bounds().0 => Vec::new(),
            Err(error) => return Err(error.into()),
        };

        let schemas = self.buffer.row_schemas().finder();
        let records = entries.into_iter().map(|entry| {
            let message = MessageEnvelope {
                message: entry.message,
                replay: entry.replay,
            };
            KeptRecord::new(entry.seq, &message, &schemas)
        });
        Ok(records.collect())
    }
}

/// Notes what the queues have finished of a message. One that has yet to read it again knows less than before.
fn add_finished(record: &mut KeptRecord, sinks: &[SinkNeeds]) {
    for finished in sinks.iter().filter_map(|sink| sink.finished(record.seq)) {
        record
            .finished
            .retain(|earlier| earlier.journal != finished.journal);
        record.finished.push(finished);
    }
}
