//! Drops the oldest messages of a queue that has `max_age_ms` or `max_backlog_bytes`, so that absent
//! workers cannot fill the workflow's quota (I13). It is a skip, and is counted as one too (I3).

use std::{collections::VecDeque, mem, ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_sdk::{Text, internal::QueueSettings};
use hermod_wal::{Log, LogReadError, LogReadLimit, LogStreamInfo, ReadVisibility, Seq};
use tokio::time::sleep;

use super::PipelineShared;
use crate::{
    buffer::{
        FileBuffer, LostRange, WorkflowBuffer,
        checkpoint::Checkpointer,
        kept::KeptRead,
        parking::{ParkedReadError, ParkedStream},
        progress::DeliveryProgress,
    },
    observe::metrics::EngineMetrics,
    primitives::{
        clock,
        gates::{FormatGates, GatedFormat},
        mutex::Mutex,
        stop::StopReason,
    },
    storage::{envelope, parked},
};

const INTERVAL: Duration = Duration::from_millis(100);

/// Messages are dropped for their age at every this many checks, because each drop is a write.
const CHECKS_PER_AGE_CHECK: u64 = 10;

/// The backlog is measured and dropped in about this many portions.
const PORTIONS: u64 = 64;

/// The most that is read at once (I9).
const READ_BYTES: usize = 4 << 20;
const READ_RECORDS: usize = 4096;

/// Runs until the future is dropped.
pub(super) async fn enforce(
    shared: Arc<PipelineShared>,
    index: usize,
    settings: QueueSettings,
    checkpoint: Arc<Checkpointer>,
    metrics: EngineMetrics,
    gates: FormatGates,
) -> Result<(), StopReason> {
    let WorkflowBuffer::File(buffer) = &shared.buffer else {
        return Ok(());
    };
    let sink = shared.plan.sinks[index].id.clone();
    let labels = [&*shared.plan.id, &*sink];
    let skipped = metrics.sink_skipped.with_label_values(&labels);
    let dropped = metrics.queue_dropped.with_label_values(&labels);
    let meter = Arc::new(Mutex::new(BacklogMeter {
        buffer: buffer.clone(),
        sink: sink.clone(),
        progress: shared.progress.clone(),
        index,
        gates,
        bytes_max: settings.max_backlog_bytes,
        portions: VecDeque::new(),
        kept_moves: 0,
        aged: 0..0,
    }));

    let mut has_more = false;
    for check in 0_u64.. {
        sleep(INTERVAL).await;
        let checks_age = mem::take(&mut has_more) || check.is_multiple_of(CHECKS_PER_AGE_CHECK);
        let max_age = settings.max_age.filter(|_| checks_age);
        if max_age.is_none() && settings.max_backlog_bytes.is_none() {
            continue;
        }
        let Some(estimate) = measure(&shared, index, &meter, max_age).await? else {
            continue;
        };

        // Until a checkpoint, the parked streams still have what is deleted.
        match checkpoint.write().await {
            Ok(()) | Err(StopReason::Full { .. }) => {}
            Err(reason) => return Err(reason),
        }
        let Some(until) = measure(&shared, index, &meter, max_age)
            .await?
            .min(Some(estimate))
        else {
            continue;
        };

        let skipped_before = skipped.get();
        shared.flows[index].skip(until);
        shared.progress.wait_until_caught_up(index, || until).await;
        let messages = skipped.get() - skipped_before;
        has_more = shared.progress.parked_records(index) > 0;
        if messages > 0 {
            dropped.inc_by(messages);
            shared.flows[index].record_drop(messages);
            tracing::warn!(
                name: "queue dropped messages",
                workflow = %shared.plan.id, %sink, messages,
                "a queue has dropped messages that exceeded its `max_age_ms` or `max_backlog_bytes`"
            );
        }
    }
    Ok(())
}

/// Returns the sequence number below which messages must go, if any must.
async fn measure(
    shared: &PipelineShared,
    index: usize,
    meter: &Arc<Mutex<BacklogMeter>>,
    max_age: Option<Duration>,
) -> Result<Option<u64>, StopReason> {
    let backlog = QueueBacklog {
        oldest: shared.progress.mark_of(index).next,
        cursor: shared.progress.cursors()[index],
        expired_before_ms: max_age.map(|age| clock::now_ms() - age.as_millis() as i64),
    };
    if backlog.oldest == shared.buffer.bounds().1 {
        return Ok(None);
    }

    let meter = meter.clone();
    let until = tokio::task::spawn_blocking(move || {
        let mut meter = meter.lock();
        meter.end_of_excess(backlog)
    });
    let until = until.await.unwrap_or_else(|error| Err(error.into()));
    let until = until.map_err(|error| {
        StopReason::failed(format!("cannot measure the backlog of a queue: {error}"))
    })?;
    Ok(until.filter(|until| *until > backlog.oldest))
}

#[derive(Clone, Copy)]
struct QueueBacklog {
    /// The oldest message that is not deleted. It is before the cursor if it is parked.
    oldest: u64,
    cursor: u64,
    expired_before_ms: Option<i64>,
}

/// Measures how much of the log a queue keeps in use. Every method blocks on disk I/O.
struct BacklogMeter {
    buffer: Arc<FileBuffer>,
    sink: Text,
    progress: Arc<DeliveryProgress>,
    index: usize,
    gates: FormatGates,
    bytes_max: Option<u64>,
    /// The messages from the cursor on that have been measured.
    portions: VecDeque<Portion>,
    /// How often compaction had moved messages by then.
    kept_moves: u64,
    /// All messages below its end are known to be old. Those in it are replayed dead letters, which may
    /// have just arrived. They are dropped only together with a later message.
    aged: Range<u64>,
}

struct Portion {
    start: u64,
    end: u64,
    /// How many of its messages are counted, and their size.
    messages: u64,
    bytes: u64,
}

impl BacklogMeter {
    fn end_of_excess(&mut self, backlog: QueueBacklog) -> Result<Option<u64>, ParkedReadError> {
        let log = self.buffer.log().clone();
        let mut streams = Vec::new();
        if backlog.oldest < backlog.cursor {
            streams = parked::streams(&log, self.buffer.name());
            streams
                .retain(|it| *self.buffer.renames().of_parked(parked::sink_of(it)) == *self.sink);
        }
        let mut parked_bytes: u64 = streams.iter().map(|stream| stream.bytes).sum();
        let mut excess = self.excess_bytes(backlog.cursor, parked_bytes)?;
        // What is parked ahead of the cursor is still in the buffer, and must not count twice.
        for info in &streams {
            if excess > 0 {
                let bytes = bytes_ahead(&log, info, backlog.cursor)?;
                parked_bytes -= bytes;
                excess = excess.saturating_sub(bytes);
            }
        }

        let mut until = None;
        let mut expired_before_ms = backlog.expired_before_ms;
        if excess > parked_bytes {
            excess -= parked_bytes;
            let last = self.portions.iter().find(|portion| {
                excess = excess.saturating_sub(portion.bytes);
                excess == 0
            });
            return Ok(last.map(|portion| portion.end));
        }
        if excess > 0 || expired_before_ms.is_some() {
            let streams = streams
                .iter()
                .map(|it| (ParkedStream::new(&log, it), it.first.0));
            let parked = ParkedExcess::find(streams.collect(), backlog, excess)?;
            until = parked.until;
            expired_before_ms.take_if(|_| !parked.are_all_old);
        }
        let expired = expired_before_ms.map(|time| self.end_of_expired(backlog.cursor, time));
        Ok(until.max(expired.transpose()?))
    }

    /// Stops at the first message that is young enough. Later ones may be older, if a step has held them.
    fn end_of_expired(&mut self, cursor: u64, before_ms: i64) -> Result<u64, ParkedReadError> {
        let limit = LogReadLimit {
            records: 64,
            bytes: READ_BYTES,
        };
        self.aged.end = self.aged.end.max(cursor);
        loop {
            let records = self.read(self.aged.end, limit)?;
            if records.is_empty() {
                return Ok(self.aged.start);
            }

            for (seq, envelope) in records {
                let ingested = envelope::read_ingest_time(&envelope);
                if ingested.is_some_and(|time| time.ms >= before_ms) {
                    return Ok(self.aged.start);
                }
                self.aged.end = seq + 1;
                if ingested.is_some_and(|time| !time.is_replayed) {
                    self.aged.start = self.aged.end;
                }
            }
        }
    }

    /// Reads the envelopes of the next messages that are still there, with their sequence numbers.
    fn read(
        &self,
        mut from: u64,
        limit: LogReadLimit,
    ) -> Result<Vec<(u64, Bytes)>, ParkedReadError> {
        let stream = self.buffer.stream_id();
        loop {
            match (self.buffer.log()).read(stream, Seq(from), limit, ReadVisibility::Durable) {
                Err(LogReadError::Damaged { to, .. }) => from = to.0,
                Err(LogReadError::Trimmed { .. }) => {
                    match self.buffer.kept().read_blocking(from..u64::MAX, limit)? {
                        KeptRead::Records(kept) => {
                            return Ok(kept.into_iter().map(|it| (it.seq, it.envelope)).collect());
                        }
                        KeptRead::Gap(to) | KeptRead::Lost(LostRange { to, .. }) => from = to,
                        KeptRead::Buffered => {}
                    }
                }
                records => {
                    return Ok(records?
                        .into_iter()
                        .map(|it| (it.seq.0, it.payload))
                        .collect());
                }
            }
        }
    }

    fn excess_bytes(&mut self, cursor: u64, parked_bytes: u64) -> Result<u64, ParkedReadError> {
        let log = self.buffer.log();
        let stream = self.buffer.stream_id();
        let kept = self.buffer.kept();
        let stored_bytes = log.stream_bytes(stream).unwrap_or(0) + kept.bytes() + parked_bytes;
        let Some(bytes_max) = self.bytes_max.filter(|limit| stored_bytes > *limit) else {
            return Ok(0);
        };

        // Other sinks and `keep` hold messages too, so those of this queue must be counted.
        self.portions.retain(|portion| portion.start >= cursor);
        if mem::replace(&mut self.kept_moves, kept.moves()) != self.kept_moves {
            self.portions.clear();
        }
        let limit = LogReadLimit {
            records: READ_RECORDS,
            bytes: READ_BYTES.min((bytes_max / PORTIONS) as usize),
        };
        let mut next = self.portions.back().map_or(cursor, |last| last.end);
        loop {
            let records = self.read(next, limit)?;
            let Some((last, _)) = records.last() else {
                break;
            };
            let start = mem::replace(&mut next, last + 1);
            let bytes: usize = records.iter().map(|(_, envelope)| envelope.len()).sum();
            match self.portions.back_mut() {
                Some(last) if last.bytes + bytes as u64 <= limit.bytes as u64 => {
                    last.end = next;
                    last.messages += records.len() as u64;
                    last.bytes += bytes as u64;
                }
                _ => self.portions.push_back(Portion {
                    start,
                    end: next,
                    messages: records.len() as u64,
                    bytes: bytes as u64,
                }),
            }
        }

        let buffered_bytes: u64 = self.portions.iter().map(|portion| portion.bytes).sum();
        self.discount_deleted((buffered_bytes + parked_bytes).saturating_sub(bytes_max))
    }

    /// Takes deleted messages out of the portions until no excess is left, and returns the rest of it.
    /// I3: compaction is about to free them, so they must not push out the postponed ones.
    fn discount_deleted(&mut self, mut excess: u64) -> Result<u64, ParkedReadError> {
        if !self.gates.is_open(GatedFormat::QueueJournal) {
            return Ok(excess);
        }

        for index in 0..self.portions.len() {
            if excess == 0 {
                break;
            }
            let seqs = self.portions[index].start..self.portions[index].end;
            let messages = self.progress.unfinished_in(self.index, &seqs);
            if messages >= self.portions[index].messages {
                continue;
            }

            let bytes = if messages == 0 {
                0
            } else {
                self.undeleted_bytes(seqs)?
            };
            let portion = &mut self.portions[index];
            excess = excess.saturating_sub(portion.bytes.saturating_sub(bytes));
            portion.messages = messages;
            portion.bytes = bytes;
        }
        Ok(excess)
    }

    fn undeleted_bytes(&self, mut seqs: Range<u64>) -> Result<u64, ParkedReadError> {
        let mut bytes: u64 = 0;
        while !seqs.is_empty() {
            let limit = LogReadLimit {
                records: READ_RECORDS.min((seqs.end - seqs.start) as usize),
                bytes: READ_BYTES,
            };
            let records = self.read(seqs.start, limit)?;
            let Some((last, _)) = records.last() else {
                break;
            };

            for (seq, envelope) in &records {
                if *seq < seqs.end && self.progress.has_finished(self.index, *seq) != Some(true) {
                    bytes += envelope.len() as u64;
                }
            }
            seqs.start = last + 1;
        }
        Ok(bytes)
    }
}

/// Returns about how much of a stream of parked records the cursor has not passed.
fn bytes_ahead(log: &Log, info: &LogStreamInfo, cursor: u64) -> Result<u64, ParkedReadError> {
    let durable = log.bounds(info.id).map_or(0, |bounds| bounds.durable.0);
    let passed = ParkedStream::new(log, info).partition_point(|seq| seq < cursor)?;
    let ahead = info.next.0.saturating_sub(passed.min(durable));
    let records = (info.next.0 - info.first.0).max(1);
    Ok((info.bytes / records * ahead).min(info.bytes))
}

/// The parked records that must go.
struct ParkedExcess {
    until: Option<u64>,
    /// Whether none is young enough to keep later messages from expiring.
    are_all_old: bool,
}

impl ParkedExcess {
    /// Looks at the oldest parked records, given each stream with its first position.
    fn find(
        streams: Vec<(ParkedStream, u64)>,
        backlog: QueueBacklog,
        mut excess: u64,
    ) -> Result<Self, ParkedReadError> {
        let limit = LogReadLimit {
            records: READ_RECORDS,
            bytes: READ_BYTES / streams.len().max(1),
        };
        let mut oldest = Vec::new();
        // Beyond this, some stream may have records that were not read.
        let mut horizon = backlog.cursor;
        for (stream, first) in streams {
            let Some((position, records)) = stream.read_undamaged(first, limit)? else {
                continue;
            };
            if position + (records.len() as u64) < stream.positions().end {
                horizon = horizon.min(records.last().map_or(0, |last| last.seq + 1));
            }
            oldest.extend(records);
        }
        oldest.retain(|record| record.seq < horizon);
        oldest.sort_unstable_by_key(|record| record.seq);

        let mut until = None;
        for record in oldest {
            let is_old = Some(record.ingest_time_ms()) < backlog.expired_before_ms;
            if excess == 0 && !is_old {
                return Ok(Self {
                    until,
                    are_all_old: false,
                });
            }
            if excess > 0 || record.replay_of.is_none() {
                until = Some(record.seq + 1);
            }
            excess = excess.saturating_sub(record.size() as u64);
        }
        Ok(Self {
            until,
            are_all_old: horizon == backlog.cursor,
        })
    }
}
