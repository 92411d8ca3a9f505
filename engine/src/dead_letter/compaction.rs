//! Frees the space of closed dead letters that follow an open one.
//!
//! A stream can only be trimmed from its start. So compaction copies the open dead letters at the
//! start to the front [kept](super::kept) stream, and trims the source past the closed ones. To
//! compact the front stream itself, the two kept streams swap roles. A source is always emptied
//! completely, because only then is its size exact again.
//!
//! # Durability
//! A step writes the copies, and then, in one atomic batch, the index and the trim. After a crash in
//! between, the copies are outside the index and are overwritten by the next step (I3).

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use hermod_wal::{Batch, LogReadLimit, LogWriteState, Seq, StreamId};

use super::{
    DeadLetterError, DeadLetterQueue, DeadLetterState, corrupt_error,
    kept::KeptIndex,
    marks::{self, MARKS_PER_CHUNK, MarkReader},
    read::{StoredDeadLetter, StoredReadError},
};
use crate::storage::{keys, log::LogError};

/// Maximum bytes copied per step, unless a single dead letter is larger (I9).
const STEP_BYTES: usize = 1 << 20;

/// A smaller stream is left alone, so that users can still see recently closed dead letters.
const NEGLIGIBLE_BYTES: u64 = 4 << 20;

/// A stream up to this size is copied in about a second, so a smaller gain justifies it.
const CHEAP_BYTES: u64 = 64 << 20;

/// The stream that a step takes dead letters from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CompactionSource {
    Queue,
    Front,
    Back,
}

/// The streams whose compaction an erasure has begun.
#[derive(Debug, Default)]
pub(super) struct ErasureSweeps {
    /// By [`CompactionSource`]. A sweep that has begun continues by itself.
    has_begun: [AtomicBool; 3],
}

/// The dead letters that one step takes. They are all in one chunk.
struct CompactionStep {
    /// The index before the step, in which the source is never the front stream.
    index: KeptIndex,
    is_from_queue: bool,
    chunk: u64,
    open: Vec<StoredDeadLetter>,
    closed: Vec<u64>,
}

impl DeadLetterQueue {
    /// Returns a handle that compacts each stream once, even for a single closed dead letter (I15).
    pub(crate) fn for_erasure(self) -> Self {
        Self {
            due_sweeps: Some(Arc::default()),
            ..self
        }
    }

    /// Returns whether the log still has a dead letter that was replayed or discarded.
    pub(crate) fn stores_closed(&self) -> bool {
        let layout = self.kept_index().layout;
        let range = self.stream_range();
        let stored = layout.front.len() + layout.back.len() + (range.end - range.start);
        // Dead letters that have arrived since must not hide closed ones.
        self.count_between(0, range.end) < stored
    }

    fn is_sweep_due(&self, source: CompactionSource) -> bool {
        self.due_sweeps
            .as_ref()
            .is_some_and(|sweeps| !sweeps.has_begun[source as usize].load(Ordering::Relaxed))
    }

    /// Returns whether [`Self::compact_step`] has work to do.
    pub(crate) fn needs_compaction(&self) -> bool {
        self.compaction_source(&self.kept_index()).is_some()
    }

    /// Performs a bounded part of the compaction. Returns `false` if there is nothing to do now.
    ///
    /// # Cancel safety
    /// Like a crash, cancellation leaves at most unused copies.
    pub(crate) async fn compact_step(&self) -> Result<bool, DeadLetterError> {
        let Some(_guards) = self.update_lock.lock_for_compaction().await else {
            return Ok(false);
        };

        let queue = self.clone();
        let planned = tokio::task::spawn_blocking(move || queue.plan_step())
            .await
            .map_err(|error| corrupt_error(self.bounds().0, &error))?;
        let Some(step) = planned? else {
            return Ok(false);
        };

        self.write_copies(&step).await?;
        self.commit_step(&step).await?;
        Ok(true)
    }

    fn compaction_source(&self, index: &KeptIndex) -> Option<CompactionSource> {
        let log = self.log.log();
        // Without its stream, the queue was deleted, and the index may belong to a later one.
        log.bounds(self.stream)?;

        let layout = index.layout;
        let range = self.stream_range();
        if layout.back.len() > 0 {
            return Some(CompactionSource::Back);
        }

        if layout.front.len() > 0 {
            let front = log.find_stream(&keys::kept_dead_letters(
                &self.workflow,
                layout.front.stream,
            ))?;
            let open = self.count_kept(index, 0..u64::MAX);
            let is_sweeping = layout.is_sweeping && !range.is_empty();
            if open == 0
                || (!is_sweeping && self.is_worth_compacting(front, open, layout.front.len()))
            {
                return Some(CompactionSource::Front);
            }
        }

        if range.is_empty() {
            return None;
        }
        let open = marks::count_open(log, &self.workflow, range.start, range.end);
        (layout.is_sweeping || self.is_worth_compacting(self.stream, open, range.end - range.start))
            .then_some(CompactionSource::Queue)
    }

    /// The sizes of closed dead letters are not known, so near the quota even one is worth it.
    fn is_worth_compacting(&self, stream: StreamId, open: u64, total: u64) -> bool {
        if open >= total {
            return false;
        }

        let log = self.log.log();
        let bytes = log.stream_bytes(stream).unwrap_or(0);
        let one_in = if bytes <= CHEAP_BYTES { 8 } else { 2 };
        let has_many_closed = (total - open) * one_in >= total;

        let is_near_quota = log.quota_usage(self.stream).is_some_and(|usage| {
            let quarters = if has_many_closed { 2 } else { 3 };
            usage.used_bytes >= usage.limit_bytes / 4 * quarters && bytes >= usage.limit_bytes / 16
        });
        let source = if stream == self.stream {
            CompactionSource::Queue
        } else {
            CompactionSource::Front
        };
        self.is_sweep_due(source) || is_near_quota || (has_many_closed && bytes >= NEGLIGIBLE_BYTES)
    }

    /// Reads the dead letters of the next step. Blocks on disk I/O.
    fn plan_step(&self) -> Result<Option<CompactionStep>, DeadLetterError> {
        let log = self.log.log();
        let mut index = self.kept_index();
        let Some(source) = self.compaction_source(&index) else {
            return Ok(None);
        };
        if let Some(sweeps) = &self.due_sweeps {
            sweeps.has_begun[source as usize].store(true, Ordering::Relaxed);
        }
        if source == CompactionSource::Front {
            std::mem::swap(&mut index.layout.front, &mut index.layout.back);
        }

        let is_from_queue = source == CompactionSource::Queue;
        let numbers = if is_from_queue {
            first_chunk_of(self.stream_range())
        } else {
            first_chunk_of(
                index
                    .first_in_back()
                    .into_iter()
                    .flat_map(|first| index.numbers(first)),
            )
        };
        let Some(first) = numbers.first() else {
            return Ok(None);
        };

        let mut step = CompactionStep {
            index,
            is_from_queue,
            chunk: first / MARKS_PER_CHUNK,
            open: Vec::new(),
            closed: Vec::new(),
        };
        self.fill_step(&mut step, &numbers)?;

        // I8: a full log has only its reserve, which is not spent on a step that frees little.
        let is_full = log.state() != LogWriteState::Open;
        Ok((!is_full || step.closed.len() > step.open.len()).then_some(step))
    }

    /// Adds as many of `numbers` to the step as fit, and at least one.
    fn fill_step(&self, step: &mut CompactionStep, numbers: &[u64]) -> Result<(), DeadLetterError> {
        /// The log's header, the number and padding.
        const RECORD_OVERHEAD_BYTES: usize = 40;

        let log = self.log.log();
        let bytes_max = STEP_BYTES.min(log.batch_bytes_max() / 2);
        let mut states = MarkReader::new(log, &self.workflow);
        let mut read_ahead = Vec::new().into_iter();
        let mut bytes = 0;
        for &number in numbers {
            let prefetched = read_ahead.next();
            if states.state(number) != DeadLetterState::Open {
                step.closed.push(number);
                continue;
            }

            let stored = if let Some(stored) = prefetched {
                stored
            } else {
                read_ahead = self.read_source(step, number)?.into_iter();
                read_ahead
                    .next()
                    .ok_or_else(|| corrupt_error(number, &StoredReadError::Misplaced))?
            };
            bytes += stored.record.len() + RECORD_OVERHEAD_BYTES;
            if bytes > bytes_max && !step.open.is_empty() {
                break;
            }

            // A slice would keep the closed dead letters around it in memory.
            let record = bytes::Bytes::copy_from_slice(&stored.record);
            step.open.push(StoredDeadLetter { number, record });
        }
        Ok(())
    }

    fn read_source(
        &self,
        step: &CompactionStep,
        number: u64,
    ) -> Result<Vec<StoredDeadLetter>, DeadLetterError> {
        let limit = LogReadLimit {
            records: 1024,
            bytes: 64 << 10,
        };
        let result = if step.is_from_queue {
            self.read_stream(number, limit)
        } else {
            self.read_kept(&step.index, number, limit)
        };

        // I6: damage stops the compaction, because another replica may yet repair the original.
        result.map_err(|error| corrupt_error(number, &error))
    }

    async fn write_copies(&self, step: &CompactionStep) -> Result<(), LogError> {
        let log = self.log.log();
        let layout = step.index.layout;
        let streams = self.kept_streams()?;

        // Drop the copies that an interrupted step has left.
        for range in [layout.front, layout.back] {
            let stream = streams[usize::from(range.stream)];
            if log
                .bounds(stream)
                .is_some_and(|bounds| bounds.next.0 > range.next)
            {
                self.log
                    .write_reserved(|batch| batch.rewind(stream, Seq(range.next)))
                    .await?;
            }
        }

        let front = streams[usize::from(layout.front.stream)];
        if step.open.is_empty() {
            return Ok(());
        }

        self.log
            .write_reserved(|batch| {
                for StoredDeadLetter { number, record } in &step.open {
                    batch.append_with(front, |out| {
                        out.extend_from_slice(&number.to_le_bytes());
                        out.extend_from_slice(record);
                    });
                }
            })
            .await
    }

    async fn commit_step(&self, step: &CompactionStep) -> Result<(), DeadLetterError> {
        let streams = self.kept_streams()?;
        let kept: Vec<_> = step.open.iter().map(|stored| stored.number).collect();
        let mut layout = step.index.layout;
        layout.front.next += kept.len() as u64;
        layout.first_open = layout.first_open.or(kept.first().copied());

        // I3: the originals are trimmed only if the copies are where the index will expect them.
        let front = self
            .log
            .log()
            .bounds(streams[usize::from(layout.front.stream)]);
        if front.is_none_or(|bounds| bounds.durable.0 != layout.front.next) {
            return Err(corrupt_error(self.bounds().0, &StoredReadError::Misplaced));
        }

        let mut range = self.stream_range();
        if step.is_from_queue {
            range.start = kept
                .last()
                .max(step.closed.last())
                .map_or(range.start, |last| last + 1);
            layout.is_sweeping = !range.is_empty();
        } else {
            layout.back.first += (kept.len() + step.closed.len()) as u64;
        }

        let committed = self.log.write_reserved(|batch: &mut Batch| {
            batch.trim(self.stream, Seq(range.start));
            batch.trim(
                streams[usize::from(layout.back.stream)],
                Seq(layout.back.first),
            );
            layout.put(&self.workflow, batch);
            let is_in_use =
                step.index
                    .put_chunk(&self.workflow, step.chunk, &kept, &step.closed, batch);
            if !is_in_use && step.chunk < range.start / MARKS_PER_CHUNK {
                batch.unset(&keys::marks(&self.workflow, step.chunk));
            }
        });
        Ok(committed.await?)
    }

    /// Finds or creates the kept streams, which count against the same quota as the queue's stream.
    fn kept_streams(&self) -> Result<[StreamId; 2], LogError> {
        let log = self.log.log();
        let streams = [
            log.stream(&keys::kept_dead_letters(&self.workflow, 0))?,
            log.stream(&keys::kept_dead_letters(&self.workflow, 1))?,
        ];
        log.extend_quota_group(self.stream, &streams);
        Ok(streams)
    }
}

/// Returns the leading numbers that are in the same chunk.
fn first_chunk_of(numbers: impl Iterator<Item = u64>) -> Vec<u64> {
    let mut first_chunk = None;
    numbers
        .take_while(|number| {
            let chunk = number / MARKS_PER_CHUNK;
            *first_chunk.get_or_insert(chunk) == chunk
        })
        .collect()
}

#[cfg(test)]
mod tests;
