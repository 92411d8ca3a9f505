//! The writer, the only thread that writes segments. The next group accumulates while a sync is in
//! flight.
//!
//! The following were benchmarked with 256 records in flight from one thread and were no faster:
//! assembling a group while its producer is still appending, writing a large group in chunks while
//! evicting the in-memory tail, and a dedicated core.

mod background_sync;
mod failure;
mod overlap;
mod publish;
mod roll;
mod splices;

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use crate::batch::Batch;
use crate::disk::{GroupWrite, OverlappingFile};
use crate::format::PAGE_BYTES;
use crate::format::compression::FrameCompressor;
use crate::format::detached::DetachedRecord;
use crate::format::frame::{FRAME_BYTES, FrameOpKind, compress_frame, seal, seal_parts};
use crate::options::{BatchCompression, LogOptions, SyncPolicy};
use crate::segment::ActiveSegment;
use crate::segment::index::FrameLocation;
use crate::shared::SharedLogState;
use crate::shared::erasure::SealRequest;
use crate::shared::state::{DequeuedBatch, LogPhase, WriteGroupLimits};
use crate::signal::wake_all;
use crate::write::background_sync::SegmentBackgroundSync;
use crate::write::overlap::{GroupFailed, GroupsInFlight};
use crate::write::publish::WrittenGroup;
use crate::write::splices::GroupSplices;
use crate::{AppendError, Seq};

/// Space reserved at the end of a segment for markers.
pub(crate) const MARKER_BYTES: usize = PAGE_BYTES as usize;
/// Idle time after which a marker is written to record that the last group is durable.
const IDLE_MARKER_DELAY: Duration = Duration::from_millis(100);

/// How long the writer spins, yielding, for the next batch after a group. A notified producer often
/// appends again immediately, and waking a thread takes about as long.
const SPIN_DURATION: Duration = Duration::from_micros(60);

/// Maximum number of times the writer yields while assembling a group.
const YIELDS_MAX: u32 = 2;
/// A group that does not fit is split only if the unused space would exceed the segment size
/// divided by this.
const WASTE_DIVISOR: usize = 32;

/// The thread that writes segments.
#[derive(Debug)]
pub(crate) struct LogSegmentWriter {
    shared: Arc<SharedLogState>,
    active: ActiveSegment,
    /// Whether `active` must not be written again, because its file failed (I7) or its successor
    /// already exists.
    poisoned: bool,
    policy: SyncPolicy,
    group_bytes_max: usize,
    next_frame: u64,
    /// All frames below this number were synced.
    synced_frame: u64,
    last_sync: Instant,
    /// Whether a marker follows the last group.
    has_marker: bool,
    /// Where the segment ended before its last marker, until that marker is synced.
    end_before_marker: Option<u32>,
    /// Number of consecutive failed writes.
    failures: u32,
    /// Until this time, the writer spins for the next batch instead of sleeping.
    spin_until: Instant,
    /// Number of waiters that the last group woke.
    last_woken: usize,
    group: Vec<DequeuedBatch>,
    locations: Vec<FrameLocation>,
    /// The group's frames. Those in the first `sealed_bytes` bytes have their numbers and
    /// checksums.
    buffer: Vec<u8>,
    sealed_bytes: usize,
    splices: GroupSplices,
    checksums: Vec<u8>,
    /// The frame compressor, if compression is enabled.
    compressor: Option<FrameCompressor>,
    background_sync: SegmentBackgroundSync,
    in_flight: Arc<GroupsInFlight>,
}

enum LogWriterTask {
    WriteGroup,
    Seal(SealRequest),
    Sync,
    WriteMarker,
    Close,
    Stop,
}

/// Why a new segment could not be started.
enum SegmentRollError {
    OutOfSpace,
    Failed(io::Error),
}

impl LogSegmentWriter {
    pub(crate) fn new(
        shared: Arc<SharedLogState>,
        active: ActiveSegment,
        next_frame: u64,
        options: &LogOptions,
    ) -> Self {
        Self {
            shared,
            active,
            poisoned: false,
            policy: options.sync,
            group_bytes_max: options.group_bytes_max,
            next_frame,
            synced_frame: next_frame,
            last_sync: Instant::now(),
            has_marker: true,
            end_before_marker: None,
            failures: 0,
            spin_until: Instant::now(),
            last_woken: 0,
            group: Vec::new(),
            locations: Vec::new(),
            buffer: Vec::new(),
            sealed_bytes: 0,
            splices: GroupSplices::default(),
            checksums: Vec::new(),
            compressor: (options.compression == BatchCompression::Lz4)
                .then(FrameCompressor::default),
            background_sync: SegmentBackgroundSync::default(),
            in_flight: Arc::default(),
        }
    }

    /// Writes until the log is closed or poisoned.
    pub(crate) fn run(mut self) {
        // I13: after a panic, no waiter may be left waiting for a write that will never happen.
        if catch_unwind(AssertUnwindSafe(|| self.write_until_closed())).is_err() {
            self.poison_log(&std::io::Error::other("the writer thread panicked"));
        }
    }

    fn write_until_closed(&mut self) {
        loop {
            let task = self.next_task();
            let overlap = match (&task, self.active.file.overlapping()) {
                (LogWriterTask::WriteGroup, Some(file)) => file.groups_max() - 1,
                // The log is not idle yet.
                (LogWriterTask::WriteMarker, _) if self.in_flight.is_busy() => continue,
                _ => 0,
            };
            if self.wait_for_groups(overlap).is_err() {
                return;
            }

            match task {
                LogWriterTask::WriteGroup => self.write_next(),
                LogWriterTask::Seal(request) => self.seal_segment(request),
                LogWriterTask::Sync => self.sync_deferred(),
                LogWriterTask::WriteMarker => self.write_marker(false),
                LogWriterTask::Close => {
                    self.write_marker(true);
                    let signals = self.shared.terminate(LogPhase::Closed, AppendError::Closed);
                    wake_all(signals);
                    return;
                }
                LogWriterTask::Stop => return,
            }
        }
    }

    /// Waits until at most this many groups are in flight.
    fn wait_for_groups(&mut self, in_flight: usize) -> Result<(), GroupFailed> {
        if let Some(woken) = self.in_flight.wait_until_at_most(in_flight)? {
            self.last_woken = woken;
        }
        Ok(())
    }

    fn next_task(&mut self) -> LogWriterTask {
        let shared = Arc::clone(&self.shared);
        let mut state = shared.state();
        let idle_since = Instant::now();
        loop {
            if state.phase == LogPhase::Poisoned {
                return LogWriterTask::Stop;
            }
            if let Some(request) = state.seal_request.take() {
                return LogWriterTask::Seal(request);
            }
            let is_closing = state.phase == LogPhase::Closing;
            let is_spinning = self.spin_until > Instant::now();
            if state.next_pending().is_none() {
                if is_closing {
                    return LogWriterTask::Close;
                }
            } else if !is_spinning || is_closing || shared.has_waiters() {
                return LogWriterTask::WriteGroup;
            }
            if is_spinning {
                // A batch with no waiter, such as a trim, can share the sync of a batch that
                // arrives shortly.
                drop(state);
                thread::yield_now();
                state = shared.state();
                continue;
            }
            let timed_task = match self.policy {
                SyncPolicy::Interval(interval) if self.is_unsynced() => {
                    Some((self.last_sync + interval, LogWriterTask::Sync))
                }
                SyncPolicy::Always if !self.has_marker => {
                    Some((idle_since + IDLE_MARKER_DELAY, LogWriterTask::WriteMarker))
                }
                _ => None,
            };
            state.writer_is_idle = true;
            let ignore_poison = std::sync::PoisonError::into_inner;
            state = match timed_task {
                None => shared
                    .writer_wakeup
                    .wait(state)
                    .unwrap_or_else(ignore_poison),
                Some((deadline, task)) => {
                    let remaining = deadline.saturating_duration_since(Instant::now());
                    if remaining == Duration::ZERO {
                        state.writer_is_idle = false;
                        return task;
                    }
                    let result = shared.writer_wakeup.wait_timeout(state, remaining);
                    result.unwrap_or_else(std::sync::PoisonError::into_inner).0
                }
            };
            state.writer_is_idle = false;
        }
    }

    /// Writes the next group, rolling to a new segment if it does not fit.
    fn write_next(&mut self) {
        if let SyncPolicy::Interval(interval) = self.policy
            && self.is_unsynced()
            && self.last_sync.elapsed() >= interval
        {
            self.sync_deferred();
        }
        if self.policy != SyncPolicy::Always
            && !self.poisoned
            && let Err(error) = self
                .background_sync
                .on_write(&self.active.file, self.active.end)
        {
            self.group.clear();
            self.fail_group(&error);
        }
        self.group.clear();
        self.buffer.clear();
        self.sealed_bytes = 0;
        // Do not retain the allocation of one large batch forever.
        self.buffer.shrink_to(2 * self.group_bytes_max);
        self.locations.clear();
        let space = if self.poisoned {
            0
        } else {
            self.available_space()
        };
        let had_groups_in_flight = self.in_flight.is_busy();
        let (needed_bytes, reserved) = {
            let mut state = self.shared.state();
            // Splitting a group now would turn one sync into two, for this group and all later
            // ones, because producers that are notified late no longer share a sync.
            let full_group_bytes = state.pending_bytes().min(self.group_bytes_max);
            if space >= full_group_bytes
                || space > self.active.header.capacity as usize / WASTE_DIVISOR
            {
                state.take_group(self.limits(space), &mut self.buffer, &mut self.group);
            }
            let next = state.next_pending();
            next.map_or((0, true), |batch| (batch.bytes.len(), batch.reserved))
        };
        if !self.group.is_empty() {
            let previous_end = self.begin_page();
            self.gather(space);
            let file = Arc::clone(&self.active.file);
            match file.overlapping() {
                Some(file) => self.start_group(file),
                None => self.write_group(previous_end),
            }
            if self.active.end > self.active.header.capacity / 4 {
                self.shared.pool.enable_prefill();
            }
        } else if had_groups_in_flight {
            // Those counted as pending, so the next group may fit once they are done.
            self.wait_for_groups(0).unwrap_or_default();
        } else if needed_bytes > 0 {
            match self.roll(needed_bytes, reserved, None) {
                Ok(()) => {}
                Err(SegmentRollError::OutOfSpace) => self.become_full(needed_bytes, reserved),
                Err(SegmentRollError::Failed(error)) => self.poison_log(&error),
            }
        }
    }

    /// Seals the group's frames in the buffer and adds batches appended in the meantime.
    ///
    /// Producers that the last group woke together tend to append again together, so this yields a
    /// few times to let them share the sync. It does not wait for a lone producer, whose appends
    /// during this sync join the next group.
    fn gather(&mut self, space: usize) {
        let mut yields = if self.last_woken > 1 { YIELDS_MAX } else { 0 };
        let mut from = 0;
        loop {
            self.seal_from(from);
            from = self.group.len();
            let limits = self.limits(space);
            let mut state = self.shared.state();
            state.take_group(limits, &mut self.buffer, &mut self.group);
            drop(state);
            if self.group.len() > from {
                continue;
            }
            if yields == 0 || from >= self.last_woken {
                return;
            }
            yields -= 1;
            thread::yield_now();
        }
    }

    fn limits(&self, space: usize) -> WriteGroupLimits {
        WriteGroupLimits {
            bytes_max: self.group_bytes_max.saturating_sub(self.splices.bytes()),
            segment_space: space - self.splices.bytes(),
            // Compression changes a frame's length, so frames cannot be laid out in advance.
            copy_inline: self.compressor.is_none(),
        }
    }

    fn available_space(&self) -> usize {
        let space = self.active.header.capacity - self.active.next_page();
        (space as usize).saturating_sub(MARKER_BYTES)
    }

    /// Advances to a new page and returns the segment's previous end.
    ///
    /// I1: a page with acknowledged frames is never rewritten, because a disk can lose the page it
    /// is writing when power fails.
    fn begin_page(&mut self) -> u32 {
        let next = self.active.next_page();
        std::mem::replace(&mut self.active.end, next)
    }

    /// Writes and syncs the assembled group, then wakes its waiters.
    fn write_group(&mut self, previous_end: u32) {
        let frame_bytes = self.buffer.len() + self.splices.bytes();
        let sync = self.policy == SyncPolicy::Always;
        if let Err(error) = self.write_buffer(sync) {
            self.active.end = previous_end;
            self.fail_group(&error);
            return;
        }

        let mut written = self.end_group(frame_bytes, sync);
        if sync {
            self.record_sync();
        }
        self.last_woken = written.publish(&self.shared);
        self.spin_until = Instant::now() + SPIN_DURATION;

        // The next group reuses the allocations.
        written.batches.clear();
        self.group = written.batches;
        self.locations = written.locations;
    }

    /// Hands the assembled group to the file, which acknowledges it.
    fn start_group(&mut self, file: &dyn OverlappingFile) {
        let offset = u64::from(self.active.end);
        let next_buffer = Vec::with_capacity(self.buffer.len());
        let mut frames = std::mem::replace(&mut self.buffer, next_buffer);
        // The file may keep the frames, and counts only their length.
        frames.shrink_to(frames.len() + frames.len() / 4);

        let written = self.end_group(frames.len(), true);
        // I6: a later group is in the file only if this one is, so it proves this one durable.
        self.record_sync();
        file.start(GroupWrite {
            offset,
            frames,
            padding: (self.active.next_page() - self.active.end) as usize,
            completion: self.in_flight.add(&self.shared, written),
        });
    }

    /// Moves the end of the segment behind the assembled group.
    fn end_group(&mut self, frame_bytes: usize, is_synced: bool) -> WrittenGroup {
        self.active.end += frame_bytes as u32;
        self.next_frame += self.group.len() as u64;
        self.has_marker = false;
        self.failures = 0;

        WrittenGroup {
            batches: std::mem::take(&mut self.group),
            locations: std::mem::take(&mut self.locations),
            file: Arc::clone(&self.active.file),
            end: self.active.end,
            is_synced,
        }
    }

    /// Lays out the group's frames from index `from` on and fills in their numbers and checksums.
    fn seal_from(&mut self, from: usize) {
        let seed = self.active.header.seed();
        let may_splice = self.compressor.is_none() && self.active.file.overlapping().is_none();
        for (index, batch) in self.group.iter().enumerate().skip(from) {
            let start = self.sealed_bytes;
            let start_in_group = start + self.splices.bytes();
            self.sealed_bytes += batch.bytes;
            let mut detached: &[DetachedRecord] = &[];
            if let Some(frame) = &batch.frame {
                self.buffer.extend_from_slice(&frame.head);
                if may_splice {
                    detached = frame.detached();
                } else {
                    for record in frame.detached() {
                        record.attach_to(&mut self.buffer);
                    }
                }
                self.sealed_bytes = self.buffer.len();
            }

            let numbers = (self.next_frame + index as u64, self.synced_frame);
            let appends = batch
                .spans
                .iter()
                .filter(|span| span.kind == FrameOpKind::Append);
            let mut seqs = appends.flat_map(|span| span.seq.0..span.next().0);
            let frame = &mut self.buffer[start..self.sealed_bytes];
            let mut headers: Vec<_> = detached.iter().map(|record| record.header).collect();
            seal_parts(
                seed,
                frame,
                &mut headers,
                numbers,
                &mut self.checksums,
                |_| Seq(seqs.next().unwrap_or_default()),
            );
            for (header, record) in headers.iter().zip(detached) {
                self.splices.insert(self.sealed_bytes, header, record);
            }

            let is_compressed = match &mut self.compressor {
                Some(compressor) => compress_frame(seed, &mut self.buffer, start, compressor),
                None => false,
            };
            if is_compressed {
                self.sealed_bytes = self.buffer.len();
            }
            self.locations.push(FrameLocation {
                start: self.active.end + start_in_group as u32,
                end: self.active.end + (self.sealed_bytes + self.splices.bytes()) as u32,
                uncompressed_bytes: is_compressed.then_some(batch.bytes as u32),
            });
        }
    }

    /// Writes the buffer at the end of the segment, followed by zero padding.
    fn write_buffer(&mut self, sync: bool) -> io::Result<()> {
        let splices = std::mem::take(&mut self.splices);
        let frame_bytes = self.buffer.len() + splices.bytes();
        let end = self.active.end + frame_bytes as u32;
        let padded = self.active.padded_end(end, frame_bytes);
        self.buffer
            .resize(self.buffer.len() + (padded - end) as usize, 0);
        let (file, offset) = (&self.active.file, u64::from(self.active.end));
        // I1: sync before anything is acknowledged.
        if splices.bytes() > 0 {
            file.write_parts_at(&mut splices.interleave(&self.buffer), offset)?;
            if sync { file.sync_data() } else { Ok(()) }
        } else if sync {
            file.write_and_sync(&self.buffer, offset)
        } else {
            file.write_at(&self.buffer, offset)
        }
    }

    /// Returns whether there is unsynced data. A failed file is never synced again (I7).
    fn is_unsynced(&self) -> bool {
        !self.poisoned && self.synced_frame < self.next_frame
    }

    fn record_sync(&mut self) {
        self.synced_frame = self.next_frame;
        self.end_before_marker = None;
        self.last_sync = Instant::now();
    }

    /// Syncs the active segment.
    fn sync(&mut self) -> io::Result<()> {
        self.background_sync.finish()?;
        self.active.file.sync_data()
    }

    /// Syncs the data that was written without a sync.
    fn sync_deferred(&mut self) {
        match self.sync() {
            Ok(()) => {
                self.record_sync();
                self.shared.state().counts.syncs += 1;
            }
            Err(error) => {
                self.group.clear();
                self.fail_group(&error);
            }
        }
    }

    /// Writes a marker frame, which records that everything before it is durable or that the log is
    /// closed.
    fn write_marker(&mut self, close: bool) {
        self.has_marker = true;
        if self.poisoned || self.active.next_page() == self.active.header.capacity {
            return;
        }
        let previous_end = self.begin_page();
        self.buffer.clear();
        self.buffer.extend_from_slice(&Batch::marker(close).buffer);
        let seed = self.active.header.seed();
        let numbers = (self.next_frame, self.synced_frame);
        seal(seed, &mut self.buffer, numbers, &mut self.checksums, |_| {
            Seq::ZERO
        });
        debug_assert!(self.buffer.len() >= FRAME_BYTES);
        let end = self.active.end + self.buffer.len() as u32;
        let result = self
            .background_sync
            .finish()
            .and_then(|()| self.write_buffer(close));
        match result {
            Ok(()) => {
                self.active.end = end;
                self.next_frame += 1;
                self.end_before_marker = Some(previous_end);
                if close {
                    self.record_sync();
                }
                if let Some(active) = &mut self.shared.state().active {
                    active.end = end;
                }
            }
            Err(error) => {
                self.active.end = previous_end;
                self.fail_group(&error);
            }
        }
    }
}
