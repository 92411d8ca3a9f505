//! The handle to an open log.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use bytes::Bytes;

use crate::batch::Batch;
use crate::capacity;
use crate::disk::{Disk, DiskCapacity, DiskLockGuard, NativeDisk, UringDisk};
use crate::error::{AppendError, LogCloseError, LogOpenError, LogReadError};
use crate::format::file_name::{LOCK, LogFileName};
use crate::format::table::SegmentTable;
use crate::format::{TABLE_OFFSET, VERSION};
use crate::lock::lock;
use crate::options::{LogIoBackend, LogOptions};
use crate::read::{LogReadLimit, LogStreamReader, LogStreamRecord, ReadVisibility, read_once};
use crate::recover::listing::LogDirListing;
use crate::recover::{LogRecoveryReport, RecoveredLog, RecoveredSegment, recover};
use crate::segment::{ActiveSegment, NewSegmentPosition, SegmentPin, SpareFile, activate};
use crate::shared::SharedLogState;
use crate::shared::pool::SpareFilePool;
use crate::shared::quota::{self, QuotaGroup, QuotaUsage};
use crate::shared::state::{LogMemoryState, LogPhase, LogSizeLimits};
use crate::stats::{LogStats, LogStreamBounds, LogStreamInfo, LogWriteState};
use crate::ticket::AppendTicket;
use crate::waits::{LogCapacityFuture, RecordArrivalFuture};
use crate::write::{LogSegmentWriter, MARKER_BYTES};
use crate::{Lsn, Seq, StreamId};

/// An open log. Clones refer to the same log. Dropping the last one closes it on a best-effort
/// basis.
#[derive(Clone, Debug)]
pub struct Log(Arc<LogInner>);

#[derive(Debug)]
struct LogInner {
    shared: Arc<SharedLogState>,
    options: LogOptions,
    threads: Mutex<Option<LogThreads>>,
}

#[derive(Debug)]
struct LogThreads {
    writer: JoinHandle<()>,
    capacity: JoinHandle<()>,
    /// The directory lock, which is released last.
    lock: Box<dyn DiskLockGuard>,
}

impl Log {
    /// Opens or creates a log. Locks the directory and recovers from any crash.
    pub fn open(options: LogOptions) -> Result<Self, LogOpenError> {
        let (disk, name): (Arc<dyn Disk>, _) = match options.backend {
            // Benchmarks show that linked io_uring requests are not faster
            // (docs/adr/20261217-log-back-ends.md).
            LogIoBackend::Auto | LogIoBackend::Std => (Arc::new(NativeDisk), "std"),
            LogIoBackend::Uring => {
                let uring = UringDisk::new().map_err(|source| LogOpenError::Uring { source })?;
                (Arc::new(uring), "uring")
            }
        };
        tracing::debug!(dir = %options.dir.display(), backend = name, "opening the log");
        Self::open_on(options, disk)
    }

    /// Opens a log on a custom disk implementation.
    #[expect(
        clippy::needless_pass_by_value,
        reason = "matches the signature of `open`"
    )]
    pub fn open_on(options: LogOptions, disk: Arc<dyn Disk>) -> Result<Self, LogOpenError> {
        Self::open_with_table(&options, disk, None)
    }

    /// Opens a log. A new log starts with the given table, if there is one.
    pub(crate) fn open_with_table(
        options: &LogOptions,
        disk: Arc<dyn Disk>,
        initial_table: Option<SegmentTable>,
    ) -> Result<Self, LogOpenError> {
        let dir = &options.dir;
        disk.create_dir(dir).map_err(LogOpenError::io(dir))?;
        let lock_path = dir.join(LOCK);
        let dir_lock = disk
            .lock(&lock_path)
            .map_err(LogOpenError::io(&lock_path))?;
        let dir_lock = dir_lock.ok_or_else(|| LogOpenError::Locked { dir: dir.clone() })?;
        let listing = LogDirListing::read(disk.as_ref(), dir)?;
        let mut recovered = recover(disk.as_ref(), dir, &listing)?;
        if let Some(table) = initial_table.filter(|_| listing.live.is_empty()) {
            recovered.table = table;
        }
        // Make directory entries that a crash left unsynced durable before anything depends on
        // them.
        disk.sync_dir(dir).map_err(LogOpenError::io(dir))?;
        let (shared, active, next_frame) = start(options, disk, &listing, recovered)?;
        let shared = Arc::new(shared);
        let writer = LogSegmentWriter::new(Arc::clone(&shared), active, next_frame, options);
        let spawn = |name: &str, run: Box<dyn FnOnce() + Send>| {
            thread::Builder::new()
                .name(name.into())
                .spawn(run)
                .map_err(LogOpenError::io(dir))
        };
        let capacity_thread = {
            let shared = Arc::clone(&shared);
            spawn("wal-room", Box::new(move || capacity::run(&shared)))?
        };
        let writer = match spawn("wal-writer", Box::new(move || writer.run())) {
            Ok(writer) => writer,
            Err(error) => {
                shared.pool.stop();
                return Err(error);
            }
        };
        let threads = Mutex::new(Some(LogThreads {
            writer,
            capacity: capacity_thread,
            lock: dir_lock,
        }));
        Ok(Self(Arc::new(LogInner {
            shared,
            options: options.clone(),
            threads,
        })))
    }

    pub(crate) fn shared(&self) -> &SharedLogState {
        &self.0.shared
    }

    /// Returns the options that the log was opened with.
    pub fn options(&self) -> &LogOptions {
        &self.0.options
    }

    /// Returns the log's directory.
    pub fn dir(&self) -> &Path {
        &self.0.shared.dir
    }

    /// Returns the report of the recovery performed on open.
    pub fn recovery(&self) -> &LogRecoveryReport {
        &self.0.shared.recovery
    }

    /// Finds or creates a stream.
    ///
    /// # Durability
    /// A new stream is durable with the first batch that touches it, or any later one.
    pub fn stream(&self, name: &str) -> Result<StreamId, AppendError> {
        self.0.shared.state().create(name)
    }

    /// Finds a stream.
    pub fn find_stream(&self, name: &str) -> Option<StreamId> {
        self.0.shared.state().find(name)
    }

    /// Returns all streams, ordered by ID.
    pub fn streams(&self) -> Vec<LogStreamInfo> {
        let state = self.0.shared.state();
        let streams = state.streams.iter().filter(|(_, stream)| stream.exists);
        let mut infos: Vec<_> = streams
            .map(|(id, stream)| LogStreamInfo {
                id: *id,
                name: stream.durable.name.to_string(),
                first: stream.appended.first,
                next: stream.appended.next,
                lost: stream.durable.relocations.lost_count(),
                bytes: stream.appended.bytes,
            })
            .collect();
        infos.sort_unstable_by_key(|info| info.id);
        infos
    }

    /// Returns a stream's bounds.
    pub fn bounds(&self, stream: StreamId) -> Option<LogStreamBounds> {
        let state = self.0.shared.state();
        let stream = state.stream(stream)?;
        Some(LogStreamBounds {
            first: stream.appended.first,
            next: stream.appended.next,
            durable: stream.durable.contents.next,
        })
    }

    /// Returns the size of a stream's records including their headers; see
    /// [`LogStreamInfo::bytes`].
    pub fn stream_bytes(&self, stream: StreamId) -> Option<u64> {
        let state = self.0.shared.state();
        state.stream(stream).map(|stream| stream.appended.bytes)
    }

    /// Returns the used fraction of the quota or of the disk, whichever is higher, from 0 to 1.
    /// Returns 1 if the log accepts no more batches.
    pub fn fullness(&self) -> f64 {
        self.fullness_unless_free(u64::MAX)
    }

    /// Like [`Self::fullness`], but ignores a disk that has at least `free_bytes` available.
    pub fn fullness_unless_free(&self, free_bytes: u64) -> f64 {
        if self.state() != LogWriteState::Open {
            return 1.0;
        }
        let shared = &self.0.shared;
        let fraction = |used: u64, total: u64| {
            if total == 0 {
                1.0
            } else {
                used as f64 / total as f64
            }
        };
        let quota = shared.pool.quota_bytes;
        let quota = quota.map_or(0.0, |quota| fraction(shared.disk_bytes(), quota));
        let space = self.space().ok();
        let space = space.filter(|space| space.available_bytes < free_bytes);
        let disk = space.map_or(0.0, |space| {
            let used = space.total_bytes.saturating_sub(space.available_bytes);
            fraction(used, space.total_bytes)
        });
        quota.max(disk)
    }

    /// Limits the on-disk size of a stream's records, including their headers. With `None`, only
    /// the log's own limit applies. A batch that would exceed the quota is rejected with
    /// [`AppendError::StreamFull`] unless it is reserved. Quotas do not persist across restarts.
    pub fn set_quota(&self, stream: StreamId, bytes: Option<u64>) -> Result<(), AppendError> {
        let mut state = self.0.shared.state();
        let entry = state.streams.get_mut(&stream).filter(|entry| entry.exists);
        let entry = entry.ok_or(AppendError::UnknownStream { stream })?;
        entry.quota_bytes = bytes;
        Ok(())
    }

    /// Places streams under a shared quota. A batch that would exceed it is rejected with
    /// [`AppendError::StreamFull`] unless it is reserved. Quotas do not persist across restarts.
    pub fn set_quota_group(&self, group: QuotaGroup) {
        quota::set_group(self.shared(), group);
    }

    /// Adds streams to the quota group of `member`, if it belongs to one.
    pub fn extend_quota_group(&self, member: StreamId, streams: &[StreamId]) {
        self.shared().state().extend_group(member, streams);
    }

    /// Returns the usage of the quota group that a stream belongs to, if it belongs to one.
    pub fn quota_usage(&self, stream: StreamId) -> Option<QuotaUsage> {
        quota::refresh_if_stale(self.shared());
        let state = self.shared().state();
        let group = state.stream(stream)?.quota_group.as_ref()?;
        Some(state.usage(group))
    }

    /// Returns the most recently appended value of a register.
    pub fn register(&self, name: &str) -> Option<Bytes> {
        self.0.shared.state().register(name)
    }

    /// Returns the most recently appended values of the registers whose names start with `prefix`,
    /// ordered by name.
    pub fn registers(&self, prefix: &str) -> Vec<(String, Bytes)> {
        self.0.shared.state().registers(prefix)
    }

    /// Appends a batch: assigns sequence numbers to its records and queues it for the writer. Never
    /// blocks on disk I/O.
    ///
    /// # Durability
    /// None on return. The ticket completes once the batch is durable.
    ///
    /// # Errors
    /// After an error, no part of the batch was or will be written.
    pub fn append(&self, batch: Batch) -> Result<AppendTicket, AppendError> {
        let shared = &self.0.shared;
        let accepted = shared.state().append(batch);
        let accepted = accepted.inspect_err(|error| {
            if matches!(error, AppendError::StreamFull { .. }) {
                // Disk space may have been freed since the default quota was computed.
                quota::refresh(shared);
            }
        })?;
        if accepted.wake_writer {
            shared.writer_wakeup.notify_one();
        }
        Ok(AppendTicket::new(
            Arc::clone(shared),
            accepted.lsn,
            accepted.first,
            accepted.firsts,
        ))
    }

    /// Returns the maximum size of a batch, in bytes.
    pub fn batch_bytes_max(&self) -> usize {
        self.0.shared.state().limits.batch
    }

    /// Returns the durable watermark: every batch whose [`AppendTicket::lsn`] is below it is
    /// durable or has failed. Lets a producer with many batches in flight check them all at once.
    pub fn watermark(&self) -> Lsn {
        Lsn(self.0.shared.resolved())
    }

    /// Waits for capacity after `Busy` or `Full`.
    pub fn wait_for_capacity(&self) -> LogCapacityFuture {
        LogCapacityFuture::new(Arc::clone(&self.0.shared))
    }

    /// Reads records starting at `from`. Returns at least one if any exists, regardless of its
    /// size.
    pub fn read(
        &self,
        stream: StreamId,
        from: Seq,
        limit: LogReadLimit,
        visibility: ReadVisibility,
    ) -> Result<Vec<LogStreamRecord>, LogReadError> {
        read_once(&self.0.shared, stream, from, limit, visibility)
    }

    /// Returns a sequential reader of a stream's durable records, starting at `from`.
    pub fn reader(&self, stream: StreamId, from: Seq) -> LogStreamReader {
        LogStreamReader::new(Arc::clone(&self.0.shared), stream, from)
    }

    /// Waits until a stream's next durable sequence number exceeds `beyond`.
    pub fn arrival(&self, stream: StreamId, beyond: Seq) -> RecordArrivalFuture {
        RecordArrivalFuture::new(Arc::clone(&self.0.shared), stream, beyond)
    }

    /// Returns whether the log accepts batches.
    pub fn state(&self) -> LogWriteState {
        let (phase, files) = {
            let state = self.0.shared.state();
            (state.phase, state.counts.poisoned_files)
        };
        match phase {
            LogPhase::Open => LogWriteState::Open,
            LogPhase::Full => LogWriteState::Full {
                disk_bytes: self.0.shared.disk_bytes(),
            },
            LogPhase::Poisoned => LogWriteState::Poisoned { files },
            LogPhase::Closing | LogPhase::Closed => LogWriteState::Closed,
        }
    }

    /// Returns the log's counters and sizes.
    pub fn stats(&self) -> LogStats {
        let disk_bytes = self.0.shared.disk_bytes();
        let state = self.0.shared.state();
        let counts = state.counts;
        LogStats {
            groups: counts.groups,
            syncs: counts.syncs,
            batches: counts.batches,
            records: counts.records,
            bytes: counts.bytes,
            failed_batches: counts.failed_batches,
            poisoned_files: counts.poisoned_files,
            damage: counts.damage,
            segments: state.live.len() as u64,
            disk_bytes,
            pending_bytes: state.pending_bytes() as u64,
            moved_bytes: counts.moved_bytes,
        }
    }

    /// Returns the capacity of the file system that holds the log.
    pub fn space(&self) -> io::Result<DiskCapacity> {
        let shared = &self.0.shared;
        shared.disk.space(&shared.dir)
    }

    /// Writes pending batches, marks the log as cleanly closed and stops its threads. Idempotent.
    ///
    /// # Durability
    /// Every batch appended earlier is durable, or its ticket reports an error.
    pub fn close(&self) -> Result<(), LogCloseError> {
        self.0.close()
    }
}

impl LogInner {
    fn close(&self) -> Result<(), LogCloseError> {
        let Some(LogThreads {
            writer,
            capacity: capacity_thread,
            lock: dir_lock,
        }) = lock(&self.threads).take()
        else {
            return Ok(());
        };
        let failed_before = {
            let mut state = self.shared.state();
            if matches!(state.phase, LogPhase::Open | LogPhase::Full) {
                state.phase = LogPhase::Closing;
            }
            state.counts.failed_batches
        };
        self.shared.writer_wakeup.notify_all();
        self.shared.pool.stop();
        let current_thread = thread::current().id();
        let mut panicked = false;
        for handle in [writer, capacity_thread] {
            // The last handle may be dropped by a callback on the writer thread, which cannot join
            // itself.
            if handle.thread().id() != current_thread {
                panicked |= handle.join().is_err();
            }
        }
        // An erasure ends after its current segment.
        drop(lock(&self.shared.erasure.eraser));
        drop(dir_lock);
        let state = self.shared.state();
        match state.phase {
            LogPhase::Poisoned => Err(LogCloseError::Poisoned),
            _ if panicked || state.counts.failed_batches > failed_before => {
                Err(LogCloseError::Unwritten)
            }
            _ => Ok(()),
        }
    }
}

impl Drop for LogInner {
    fn drop(&mut self) {
        if let Err(error) = self.close() {
            tracing::error!(dir = %self.shared.dir.display(), %error, "the log was not closed cleanly");
        }
    }
}

/// Loads the recovered state, and finds or creates the active segment.
fn start(
    options: &LogOptions,
    disk: Arc<dyn Disk>,
    listing: &LogDirListing,
    recovered: RecoveredLog,
) -> Result<(SharedLogState, ActiveSegment, u64), LogOpenError> {
    let segment_bytes = options.effective_segment_bytes(disk.as_ref());
    let reserve = options.reserve_files(disk.as_ref(), segment_bytes);
    let pool = SpareFilePool::new(
        options.usual_file_bytes(disk.as_ref(), segment_bytes),
        reserve,
        options.spare_segments,
        options.quota_bytes,
    );
    let RecoveredLog {
        table,
        report,
        last,
        next_frame,
    } = recovered;
    let mut state = LogMemoryState::new(&table, limits(options, segment_bytes, listing));
    for (number, bytes) in &listing.live {
        state
            .live
            .insert(*number, Arc::new(SegmentPin { bytes: *bytes }));
    }
    if let Some((offset, bytes)) = last.as_ref().and_then(|last| last.header_mismatch) {
        tracing::warn!(
            segment = listing.live.keys().next_back(),
            offset,
            bytes,
            "a segment header was recovered from its second copy; no data was lost"
        );
    }
    let damages = report.damage.clone();
    let shared = SharedLogState::new(
        options.dir.clone(),
        disk,
        report,
        (segment_bytes, options.sync),
        state,
        pool,
        listing,
    );
    for damage in &damages {
        report_damage(&shared, damage);
    }
    let is_damaged = !damages.is_empty();
    clean_up_files(&shared, listing)?;
    let newest = listing.live.keys().next_back().copied().unwrap_or(0);
    let active = match last {
        Some(last) if !is_damaged && last.header.version == VERSION => {
            resume_segment(&shared, last)?
        }
        // Continue in a new segment if the last one is damaged, which is left untouched, or has an
        // older format, which is sealed.
        last => {
            if let Some(last) = last.as_ref().filter(|_| !is_damaged) {
                last.repair_tail(shared.disk.as_ref())
                    .map_err(LogOpenError::io(&last.path))?;
            }
            let position = NewSegmentPosition {
                number: newest + 1,
                previous: newest,
                previous_end: last.map_or(0, |last| last.end),
                first_frame: next_frame,
            };
            let active = create_first_segment(&shared, position)?;
            drop(shared.state().begin_segment(active.clone()));
            active
        }
    };
    Ok((shared, active, next_frame))
}

/// I6: damage is reported as soon as it is found.
fn report_damage(shared: &SharedLogState, damage: &crate::LogDamage) {
    shared.record_damage(damage.segment, damage.offset);
    let lost: Vec<_> = damage.lost.iter().map(ToString::to_string).collect();
    tracing::error!(
        segment = damage.segment,
        offset = damage.offset,
        bytes = damage.bytes,
        part = damage.part.as_str(),
        lost = lost.join(", "),
        "found damage in the log"
    );
}

fn limits(options: &LogOptions, segment_bytes: u32, listing: &LogDirListing) -> LogSizeLimits {
    let table = segment_bytes as usize / 8;
    let batch = segment_bytes as usize - TABLE_OFFSET - table - 3 * MARKER_BYTES;

    // I9: what an earlier, larger segment holds must be able to move, and to become a dead letter.
    let largest_file = listing.live.values().copied().max();
    let earlier_bytes = largest_file.filter(|bytes| *bytes > u64::from(segment_bytes));

    LogSizeLimits {
        batch,
        reserved_batch: batch + earlier_bytes.unwrap_or(0) as usize,
        pending: options.pending_bytes_max,
        tail: options.tail_bytes_max,
        table,
    }
}

/// Resumes writing in the newest segment.
fn resume_segment(
    shared: &SharedLogState,
    last: RecoveredSegment,
) -> Result<ActiveSegment, LogOpenError> {
    let file = last
        .repair_tail(shared.disk.as_ref())
        .map_err(LogOpenError::io(&last.path))?;
    let mut state = shared.state();
    let bytes = u64::from(last.header.capacity);
    let pin = state
        .live
        .entry(last.header.number)
        .or_insert_with(|| Arc::new(SegmentPin { bytes }));
    let active = ActiveSegment {
        header: last.header,
        file,
        pin: Arc::clone(pin),
        end: last.end,
        // The previously written extent is unknown. If the space was only preallocated, syncs are
        // slower until the segment is full.
        used: last.header.capacity,
    };
    state.active = Some(active.clone());
    state.index = last.index;
    Ok(active)
}

/// Adopts spare files, and removes unfinished files and stale indexes.
fn clean_up_files(shared: &SharedLogState, listing: &LogDirListing) -> Result<(), LogOpenError> {
    let remove = |path: &std::path::Path| shared.disk.remove(path).map_err(LogOpenError::io(path));
    for path in &listing.unfinished {
        remove(path)?;
    }
    for number in &listing.indexes {
        if !listing.live.contains_key(number) {
            shared.indexes.remove(*number);
        }
    }
    for (path, bytes) in &listing.spares {
        let number = path
            .file_name()
            .and_then(|name| LogFileName::parse(name.to_str()?));
        let Some(LogFileName::Spare(number)) = number else {
            continue;
        };
        if shared.predates_quota(*bytes) {
            remove(path)?;
            continue;
        }
        let spare = SpareFile::recycled(path.clone(), u32::try_from(*bytes).unwrap_or(0));
        shared.pool.adopt(spare, number);
    }
    Ok(())
}

fn create_first_segment(
    shared: &SharedLogState,
    position: NewSegmentPosition,
) -> Result<ActiveSegment, LogOpenError> {
    let dir = &shared.dir;
    let table = shared.state().durable_table().encode();
    let needed_bytes = (TABLE_OFFSET + table.len() + 4 * MARKER_BYTES) as u64;
    let capacity = capacity::FIRST_SEGMENT_BYTES
        .min(shared.segment_bytes)
        .max(needed_bytes.next_multiple_of(4096) as u32);
    let file = match shared.pool.take(needed_bytes, true) {
        Some(spare) => spare,
        None => capacity::create_zero_filled(shared, capacity, capacity::SpareFilePurpose::Urgent)
            .map_err(LogOpenError::io(dir))?,
    };
    activate(shared.disk.as_ref(), dir, &file, position, &table)
        .map_err(LogOpenError::io(&file.path))
}
