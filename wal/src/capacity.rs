//! The capacity thread, which prepares spare files for the writer and reclaims segments that are no
//! longer needed.

mod compact;
mod policy;
mod reclaim;
mod surplus;

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use crate::capacity::reclaim::{ReclaimSchedule, SegmentReclaimer};
use crate::disk::{DiskFile, FileAccessMode, is_out_of_space};
use crate::format::file_name::LogFileName;
use crate::lock::lock;
use crate::segment::SpareFile;
use crate::shared::SharedLogState;
use crate::shared::quota;
use crate::shared::state::LogPhase;
use crate::signal::wake_all;

/// Bytes zero-filled per write. Paced 256 KiB chunks with immediate write-back do not delay other
/// writers' syncs for long.
const FILL_CHUNK_BYTES: usize = 256 << 10;
/// Size of a log's first segment, kept small so that opening is fast.
pub(crate) const FIRST_SEGMENT_BYTES: u32 = 1 << 20;
/// Size of a segment that is zero-filled while the writer waits, if preallocation is unavailable.
const URGENT_SEGMENT_BYTES: u32 = 4 << 20;
/// Retry interval while the disk is full.
const DISK_FULL_RETRY_INTERVAL: Duration = Duration::from_millis(250);

static ZEROS: [u8; FILL_CHUNK_BYTES] = [0; FILL_CHUNK_BYTES];

/// The purpose for which a spare file is created.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SpareFilePurpose {
    /// The writer is waiting for it.
    Urgent,
    /// The writer is waiting for it, with a batch that may use the reserve.
    UrgentReserved,
    /// The writer will need it later.
    Ahead,
    Reserve,
}

/// Creates a file that the writer is waiting for, by preallocating a full segment or `bytes_min`,
/// whichever is larger. If preallocation fails, zero-fills 4 MiB instead. With `reserved`, it may
/// use the space set aside for the reserve.
pub(crate) fn create_urgent(
    shared: &SharedLogState,
    bytes_min: u64,
    reserved: bool,
) -> io::Result<SpareFile> {
    // I8: a file for an oversized batch may follow the reserve's last one, and takes its place.
    let is_oversized = bytes_min > u64::from(shared.segment_bytes);
    let slack_bytes = u64::from(is_oversized) * u64::from(shared.pool.sizes.reserve_bytes);
    let min_bytes = u32::try_from(bytes_min + slack_bytes)
        .unwrap_or(u32::MAX)
        .next_multiple_of(4096);
    let purpose = if reserved {
        SpareFilePurpose::UrgentReserved
    } else {
        SpareFilePurpose::Urgent
    };
    let usual_bytes = shared.pool.sizes.segment_bytes;
    let fallback_bytes = URGENT_SEGMENT_BYTES.min(usual_bytes).max(min_bytes);
    let full_bytes = usual_bytes.max(min_bytes);
    // Retry with a new file after any error, including an interruption by a signal. The second
    // attempt determines the outcome.
    let spare = create_spare(shared, full_bytes, purpose, FileAllocationMode::Preallocate)
        .or_else(|_| {
            create_spare(
                shared,
                fallback_bytes,
                purpose,
                FileAllocationMode::ZeroFill,
            )
        })?;
    lock(&shared.pool.spares).checked_out_bytes = u64::from(spare.capacity);
    Ok(spare)
}

/// Creates a file of the given size that has never held records.
pub(crate) fn create_unused(shared: &SharedLogState, capacity: u32) -> io::Result<SpareFile> {
    let purpose = SpareFilePurpose::Urgent;
    create_spare(shared, capacity, purpose, FileAllocationMode::Preallocate)
        .or_else(|_| create_zero_filled(shared, capacity, purpose))
}

/// How a file's disk space is allocated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum FileAllocationMode {
    ZeroFill,
    Preallocate,
}

/// Creates a zero-filled file. An error that satisfies `is_out_of_space` means that the disk or
/// quota is full.
pub(crate) fn create_zero_filled(
    shared: &SharedLogState,
    capacity: u32,
    purpose: SpareFilePurpose,
) -> io::Result<SpareFile> {
    create_spare(shared, capacity, purpose, FileAllocationMode::ZeroFill)
}

/// Creates a file that reads as zeros. An error that satisfies `is_out_of_space` means that the
/// disk or quota is full.
fn create_spare(
    shared: &SharedLogState,
    capacity: u32,
    purpose: SpareFilePurpose,
    allocation: FileAllocationMode,
) -> io::Result<SpareFile> {
    let for_reserve = matches!(
        purpose,
        SpareFilePurpose::Reserve | SpareFilePurpose::UrgentReserved
    );
    let paced = matches!(purpose, SpareFilePurpose::Ahead | SpareFilePurpose::Reserve);
    let pool = &shared.pool;
    let (number, is_initial_reserve) = {
        let mut spares = lock(&pool.spares);
        spares.next_file += 1;
        spares.reserve_attempts += usize::from(for_reserve);
        let is_initial = for_reserve && spares.reserve_attempts <= pool.sizes.reserve_max;
        (spares.next_file, is_initial)
    };
    // I8: leave enough space to complete the reserve.
    let reserved_bytes = if for_reserve {
        0
    } else {
        pool.missing_reserve_bytes()
    };
    if let Some(limit) = shared.limit_bytes(capacity.into(), for_reserve)
        && shared.disk_bytes() + u64::from(capacity) + reserved_bytes > limit
    {
        return Err(io::ErrorKind::QuotaExceeded.into());
    }
    if paced {
        lock(&pool.spares).in_progress_bytes = u64::from(capacity);
    }
    let temp_path = LogFileName::Filling(number).path(&shared.dir);
    let file = if is_initial_reserve {
        shared.disk.open_initial_reserve(&temp_path)
    } else {
        shared.disk.open(&temp_path, FileAccessMode::Fill)
    };
    let result = file.and_then(|file| {
        match allocation {
            FileAllocationMode::ZeroFill => fill_file(shared, &*file, capacity, paced)?,
            FileAllocationMode::Preallocate => file.allocate(u64::from(capacity))?,
        }
        file.sync_data()
    });
    let result = result.and_then(|()| {
        let path = LogFileName::Spare(number).path(&shared.dir);
        shared.disk.rename(&temp_path, &path)?;
        shared.disk.sync_dir(&shared.dir)?;
        let used = match allocation {
            FileAllocationMode::ZeroFill => capacity,
            FileAllocationMode::Preallocate => 0,
        };
        Ok(SpareFile {
            path,
            capacity,
            used,
        })
    });
    if result.is_err() {
        // Do not let a partial file hold on to scarce space. Unfinished files are also removed on
        // open.
        drop(shared.disk.remove(&temp_path));
    }
    result
}

fn fill_file(
    shared: &SharedLogState,
    file: &dyn DiskFile,
    capacity: u32,
    paced: bool,
) -> io::Result<()> {
    let mut offset = 0;
    while offset < capacity {
        let chunk_bytes = FILL_CHUNK_BYTES.min((capacity - offset) as usize);
        let started = Instant::now();
        file.write_at(&ZEROS[..chunk_bytes], u64::from(offset))?;
        offset += chunk_bytes as u32;
        if paced {
            if shared.pool.is_stopping() {
                return Err(io::ErrorKind::Interrupted.into());
            }
            // Sleep as long as the write took, to use at most half of the disk's time and not delay
            // the writer's syncs.
            thread::sleep(started.elapsed().min(Duration::from_millis(20)));
        }
    }
    Ok(())
}

/// Runs the capacity thread.
pub(crate) fn run(shared: &Arc<SharedLogState>) {
    let mut reclaimer = SegmentReclaimer::default();
    while !shared.pool.is_stopping() {
        quota::refresh_if_stale(shared);
        let started = Instant::now();
        let schedule = reclaimer.run(shared);
        let elapsed = started.elapsed();
        quota::refresh(shared);
        let writers_are_waiting =
            quota::grant_write_credit(shared, schedule == ReclaimSchedule::Now);
        // While the log grows, the writer seals one segment for each file created here.
        shared.indexes.save(false);
        let supply = top_up(shared);
        publish_capacity(shared);
        let wait = match (supply, schedule) {
            (_, ReclaimSchedule::Now) if writers_are_waiting => Some(Duration::ZERO),
            // Sleep as long as the move took, so that compaction uses at most half of the disk's
            // time.
            (_, ReclaimSchedule::Now) => Some(elapsed.min(Duration::from_millis(20))),
            (SpareSupply::Short, _) => Some(Duration::ZERO),
            (SpareSupply::Failed, _) => Some(DISK_FULL_RETRY_INTERVAL),
            // A reader pins a reclaimable segment and does not signal when it releases it, so poll.
            (SpareSupply::Enough, ReclaimSchedule::Soon) => Some(Duration::from_secs(1)),
            (SpareSupply::Enough, ReclaimSchedule::AfterTrim) => None,
        };
        let mut spares = lock(&shared.pool.spares);
        let deadline = wait.map(|wait| Instant::now() + wait);
        while !spares.wake_requested && !spares.stop {
            spares =
                match deadline.map(|deadline| deadline.saturating_duration_since(Instant::now())) {
                    None => shared
                        .pool
                        .wakeup
                        .wait(spares)
                        .unwrap_or_else(std::sync::PoisonError::into_inner),
                    Some(Duration::ZERO) => break,
                    Some(remaining) => {
                        shared
                            .pool
                            .wakeup
                            .wait_timeout(spares, remaining)
                            .unwrap_or_else(std::sync::PoisonError::into_inner)
                            .0
                    }
                };
        }
        spares.wake_requested = false;
    }
    shared.indexes.save(true);
}

/// Whether enough spare files are ready for the writer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum SpareSupply {
    Enough,
    /// More must be created, unless recycled files arrive first.
    Short,
    /// There was no space for another file, or creating it failed.
    Failed,
}

/// Creates one spare file ahead of the writer, if more are needed.
fn top_up(shared: &SharedLogState) -> SpareSupply {
    let _files = lock(&shared.erasure.files);
    let pool = &shared.pool;
    if surplus::delete_one(shared) {
        return SpareSupply::Short;
    }
    let (needs_more, is_needed) = {
        let spares = lock(&pool.spares);
        (
            spares.needs_more(pool.is_out_of_space()),
            (spares.prefill || pool.is_out_of_space()) && !spares.stop,
        )
    };
    if !needs_more {
        pool.out_of_space.store(false, Ordering::Release);
    }
    if !needs_more || !is_needed {
        return SpareSupply::Enough;
    }
    let reserve_is_short = pool.missing_reserve_bytes() > 0;
    let (purpose, capacity) = if reserve_is_short {
        (SpareFilePurpose::Reserve, pool.sizes.reserve_bytes)
    } else {
        (SpareFilePurpose::Ahead, pool.sizes.segment_bytes)
    };
    let created = create_zero_filled(shared, capacity, purpose);
    let mut spares = lock(&pool.spares);
    spares.in_progress_bytes = 0;
    pool.file_done.notify_all();
    match created {
        Ok(spare) => {
            spares.add(spare);
            SpareSupply::Short
        }
        Err(error) => {
            let out_of_space = is_out_of_space(&error);
            if out_of_space && !reserve_is_short && spares.ready_bytes() > 0 {
                // One spare is ready, which is enough for now.
                return SpareSupply::Enough;
            }
            if out_of_space && !pool.out_of_space.swap(true, Ordering::AcqRel) {
                tracing::warn!(dir = %shared.dir.display(), "not enough space for another log segment");
            } else if !out_of_space && error.kind() != io::ErrorKind::Interrupted {
                tracing::error!(dir = %shared.dir.display(), %error, "cannot prepare a log segment");
            }
            SpareSupply::Failed
        }
    }
}

/// I8: publishes the remaining capacity to the in-memory state, and leaves the full state once a
/// file is ready.
pub(crate) fn publish_capacity(shared: &SharedLogState) {
    let ready_bytes = shared.pool.ready_bytes();
    let out_of_space = shared.pool.is_out_of_space();
    let signals = {
        let mut state = shared.state();
        let active = state
            .active
            .as_ref()
            .map_or(0, |active| active.remaining_bytes() as u64);
        state.remaining_capacity = out_of_space.then_some(active + ready_bytes);
        if state.phase == LogPhase::Full && (ready_bytes > 0 || !out_of_space) {
            state.phase = LogPhase::Open;
            tracing::info!(dir = %shared.dir.display(), "the log has free space again");
        }
        if state.has_capacity() {
            state.take_capacity_waiters()
        } else {
            Vec::new()
        }
    };
    wake_all(signals);
    // The writer may be waiting for a file.
    shared.writer_wakeup.notify_one();
}
