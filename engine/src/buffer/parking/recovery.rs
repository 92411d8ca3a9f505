//! Restores what earlier runs have settled and parked.

use std::{collections::HashMap, sync::Arc};

use hermod_sdk::{Message, fingerprint};
use hermod_wal::{Batch, LogStreamInfo, Seq, StreamId};

use super::{ParkedQueue, ParkedReadError, ParkedStream, ParkingLot};
use crate::{
    buffer::{
        FileBuffer,
        attempts::{AttemptsReadError, StoredAttempts},
        kept::KeptReadError,
        progress::ParkedUpdate,
    },
    plan::ExecutionPlan,
    primitives::{clock, limits::EngineLimits},
    storage::{
        epoch, keys,
        parked::{self, ParkedRecord},
        settled::{SettledChange, SettledRanges},
    },
};

/// What the last checkpoint has besides the cursors. The public lists are by sink.
#[derive(Default)]
pub(crate) struct RecoveredProgress {
    pub(crate) settled: Vec<SettledRanges>,
    pub(crate) lots: Vec<ParkingLot>,
    pub(crate) attempts: Vec<StoredAttempts>,
    rewinds: Vec<(StreamId, Seq)>,
    removals: Vec<StreamId>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum RecoveryError {
    #[error(transparent)]
    Parked(#[from] ParkedReadError),
    #[error(transparent)]
    Attempts(#[from] AttemptsReadError),
    #[error(transparent)]
    Kept(#[from] KeptReadError),
}

impl RecoveredProgress {
    /// Reads the progress of a scope, before its new epoch is recorded. The caller must have checked
    /// that the backlogs of removed sinks may be discarded. Blocks on disk I/O.
    pub(crate) fn read(
        buffer: &Arc<FileBuffer>,
        plan: &ExecutionPlan,
        scope: &str,
        cursors: &[u64],
        only_replays: bool,
        backlog_update: u64,
    ) -> Result<Self, RecoveryError> {
        let log = buffer.log();
        let mut recovered = Self::default();
        let mut streams = parked::streams(log, buffer.name());
        let renames = buffer.renames();
        let mut finished = buffer.kept().restore()?;

        for (sink, &cursor) in plan.sinks.iter().zip(cursors) {
            let backlog = cursor..buffer.bounds().1;
            let mut settled = log
                .register(&keys::settled(scope, &sink.id))
                .filter(|_| plan.lanes_of(sink).is_some())
                .and_then(|bytes| {
                    SettledRanges::decode(
                        &bytes,
                        buffer.name(),
                        epoch::latest(log, scope),
                        &backlog,
                    )
                })
                .unwrap_or_default();
            let mut attempts = match sink.factory.queue() {
                Some(_) => StoredAttempts::read(buffer, scope, &sink.id, &backlog, &mut settled)?,
                None => StoredAttempts::default(),
            };
            if let Some(journal) = attempts.journal {
                attempts.finished = finished.remove(&journal.id).unwrap_or_default();
            }
            let oldest = parked::oldest(log, scope, &sink.id);
            if let Some(seq) = oldest.and_then(|_| settled.first_partial()) {
                // A range that is taken back later would have a parked record read again.
                settled.apply(SettledChange::Forget(seq));
                attempts.forget_settled(seq);
            }

            let mut lot = ParkingLot {
                buffer: buffer.clone(),
                prefix: format!("{}{}/", keys::parked_streams(buffer.name()), sink.id),
                queues: HashMap::new(),
                spare_streams: Vec::new(),
                only_replays,
                further_parts: parked::further_parts(log, scope, &sink.id),
                unpublished: ParkedUpdate::default(),
                is_changed: false,
                backlog_update,
            };
            for info in streams.extract_if(.., |info| {
                *renames.of_parked(parked::sink_of(info)) == *sink.id
            }) {
                let is_committed = |seq: u64| seq < cursor || settled.contains(seq);
                recovered.add_stream(&mut lot, &info, oldest.unwrap_or(cursor), is_committed)?;
            }
            recovered.settled.push(settled);
            recovered.lots.push(lot);
            recovered.attempts.push(attempts);
        }

        let journals = keys::queue_journals(buffer.name());
        streams.extend(log.streams().into_iter().filter(|info| {
            info.name.starts_with(&journals)
                && !recovered.attempts.iter().any(|it| it.is_in(info.id))
        }));
        recovered
            .removals
            .extend(streams.iter().map(|info| info.id));
        Ok(recovered)
    }

    /// Adds the removal of uncommitted records and of empty streams to the takeover's write.
    pub(crate) fn record(&self, batch: &mut Batch) {
        for (stream, end) in &self.rewinds {
            batch.rewind(*stream, *end);
        }
        for stream in &self.removals {
            batch.remove(*stream);
        }
        for attempts in &self.attempts {
            attempts.record(batch);
        }
    }

    /// Stores the settled ranges under the new epoch. A crash before the first checkpoint would forget them otherwise.
    pub(crate) fn record_settled(
        &self,
        plan: &ExecutionPlan,
        scope: &str,
        stream: &str,
        epoch: u64,
        cursors: &[u64],
        batch: &mut Batch,
    ) {
        let bytes_max = EngineLimits::default().settled_bytes;
        for ((sink, settled), cursor) in plan.sinks.iter().zip(&self.settled).zip(cursors) {
            if let Some(bytes) = settled.encode(stream, epoch, *cursor, bytes_max) {
                batch.set(&keys::settled(scope, &sink.id), &bytes);
            }
        }
    }

    fn add_stream(
        &mut self,
        lot: &mut ParkingLot,
        info: &LogStreamInfo,
        oldest_seq: u64,
        is_committed: impl Fn(u64) -> bool,
    ) -> Result<(), ParkedReadError> {
        let stream = ParkedStream::new(lot.buffer.log(), info);
        let committed = info.first.0..stream.partition_point(is_committed)?;
        if committed.is_empty() {
            self.removals.push(info.id);
            return Ok(());
        }
        if committed.end < info.next.0 {
            self.rewinds.push((info.id, Seq(committed.end)));
        }

        let read =
            |from: u64| -> Result<Option<ParkedRecord>, ParkedReadError> {
                let found = stream.first_from(from)?;
                Ok(found
                    .and_then(|(position, record)| committed.contains(&position).then_some(record)))
            };
        let first = read(committed.start)?.unwrap_or_else(|| stand_in(info, oldest_seq));
        let last = read(committed.end - 1)?.map_or(first.id(), |record| record.id());

        // I3: 0.5.0 gave a key two streams while it applied new steps, and only the older one is complete.
        if let Some(other) = lot.queues.get(&first.key) {
            if other.backlog_update < first.backlog_update {
                self.removals.push(info.id);
                return Ok(());
            }
            if other.backlog_update > first.backlog_update {
                self.removals.push(other.stream.id);
            }
        }

        lot.is_changed = true;
        lot.unpublished.unlisted_until = lot.unpublished.unlisted_until.max(last.seq + 1);
        let mut queue = ParkedQueue::new(stream, committed, &first);
        queue.last = last;
        lot.queues.insert(first.key, queue);
        Ok(())
    }
}

/// I6: a stream that is damaged throughout still gets a queue, which reports the loss when it is read.
fn stand_in(info: &LogStreamInfo, seq: u64) -> ParkedRecord {
    let mut message = Message::new("", "");
    message.ingest_time_ms = clock::now_ms();
    ParkedRecord {
        seq,
        parts: vec![0],
        key: fingerprint(info.name.as_bytes()),
        outputs: vec![message],
        ..ParkedRecord::default()
    }
}
