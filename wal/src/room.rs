//! The room keeper: files made ready for the writer, and segments that nobody needs any more.

mod clean;
mod reclaim;
mod surplus;

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use crate::disk::{Access, is_no_room};
use crate::format::name::Name;
use crate::lock::lock;
use crate::room::reclaim::{Next, Reclaim};
use crate::segment::Spare;
use crate::shared::Shared;
use crate::shared::ledger::Phase;
use crate::shared::quota;
use crate::signal::wake_all;

/// Bytes filled at a time: with 256 KiB, written out and paced, the syncs of a neighbour are not held up for long.
const STEP_BYTES: usize = 256 << 10;
/// The first segment of a log, so that opening one does not take long.
pub(crate) const FIRST_BYTES: u32 = 1 << 20;
/// A segment filled while the writer waits for it, where its room cannot be allocated.
const HASTY_BYTES: u32 = 4 << 20;
/// How often a full disk is tried again.
const RETRY: Duration = Duration::from_millis(250);

static ZEROS: [u8; STEP_BYTES] = [0; STEP_BYTES];

/// What a file is made for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Use {
    /// The writer waits for it.
    Now,
    /// The writer waits for it, for a batch that may use the reserve.
    NowReserved,
    /// The writer will need it.
    Ahead,
    Reserve,
}

/// Makes a file while the writer waits for it, of a segment's size or what is needed if that is more: its room is only allocated. Where that is
/// not possible, 4 MiB are filled. With `reserved` it may take the room that is kept for the reserve.
pub(crate) fn make_now(shared: &Shared, bytes_min: u64, reserved: bool) -> io::Result<Spare> {
    let least = u32::try_from(bytes_min)
        .unwrap_or(u32::MAX)
        .next_multiple_of(4096);
    let use_as = if reserved { Use::NowReserved } else { Use::Now };
    let hasty = HASTY_BYTES.min(shared.segment_bytes).max(least);
    let whole = shared.segment_bytes.max(least);
    // Whatever was in the way, an interruption by a signal too: the second attempt, with another file, says whether it matters.
    let spare = make(shared, whole, use_as, Fill::Allocated)
        .or_else(|_| make(shared, hasty, use_as, Fill::Zeros))?;
    lock(&shared.pool.spares).in_hand = u64::from(spare.capacity);
    Ok(spare)
}

/// How a file gets its room.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fill {
    Zeros,
    Allocated,
}

/// Makes a zero-filled file. An error of which `is_no_room` holds means that disk or quota are full.
pub(crate) fn fill(shared: &Shared, capacity: u32, use_as: Use) -> io::Result<Spare> {
    make(shared, capacity, use_as, Fill::Zeros)
}

/// Makes a file that reads as zeros. An error of which `is_no_room` holds means that disk or quota are full.
fn make(shared: &Shared, capacity: u32, use_as: Use, fill: Fill) -> io::Result<Spare> {
    let for_reserve = matches!(use_as, Use::Reserve | Use::NowReserved);
    let paced = matches!(use_as, Use::Ahead | Use::Reserve);
    let pool = &shared.pool;
    let number = {
        let mut spares = lock(&pool.spares);
        spares.next_file += 1;
        spares.next_file
    };
    // I8: what the reserve still lacks is kept free.
    let kept = if for_reserve {
        0
    } else {
        pool.missing_reserve_bytes()
    };
    if let Some(quota) = pool.quota_bytes
        && shared.disk_bytes() + u64::from(capacity) + kept > quota
    {
        return Err(io::ErrorKind::QuotaExceeded.into());
    }
    if paced {
        lock(&pool.spares).making = u64::from(capacity);
    }
    let filling = Name::Filling(number).path(&shared.dir);
    let filled = match fill {
        Fill::Zeros => fill_file(shared, &filling, capacity, paced),
        Fill::Allocated => allocate_file(shared, &filling, capacity),
    };
    let filled = filled.and_then(|()| {
        let path = Name::Spare(number).path(&shared.dir);
        shared.disk.rename(&filling, &path)?;
        shared.disk.sync_dir(&shared.dir)?;
        let used = match fill {
            Fill::Zeros => capacity,
            Fill::Allocated => 0,
        };
        Ok(Spare {
            path,
            capacity,
            used,
        })
    });
    if filled.is_err() {
        // What was filled must not take the room that is short; an unfinished file is removed on opening too.
        drop(shared.disk.remove(&filling));
    }
    filled
}

fn allocate_file(shared: &Shared, path: &std::path::Path, capacity: u32) -> io::Result<()> {
    let file = shared.disk.open(path, Access::Fill)?;
    file.allocate(u64::from(capacity))?;
    file.sync_data()
}

fn fill_file(
    shared: &Shared,
    path: &std::path::Path,
    capacity: u32,
    paced: bool,
) -> io::Result<()> {
    let file = shared.disk.open(path, Access::Fill)?;
    let mut at = 0;
    while at < capacity {
        let step = STEP_BYTES.min((capacity - at) as usize);
        let began = Instant::now();
        file.write_at(&ZEROS[..step], u64::from(at))?;
        at += step as u32;
        if paced {
            if shared.pool.is_stopping() {
                return Err(io::ErrorKind::Interrupted.into());
            }
            // As long as the step took: never more than half of the disk's time, or the syncs of the writer wait for it.
            thread::sleep(began.elapsed().min(Duration::from_millis(20)));
        }
    }
    file.sync_data()
}

/// The room keeper's thread.
pub(crate) fn run(shared: &Arc<Shared>) {
    let mut reclaim = Reclaim::default();
    while !shared.pool.is_stopping() {
        let began = Instant::now();
        let next = reclaim.run(shared);
        let took = began.elapsed();
        quota::refresh(shared);
        let writers_wait = quota::protect_compaction(shared, next == Next::Now);
        // While the log grows the writer ends a segment for each that is made here.
        shared.indexes.save(false);
        let supply = top_up(shared);
        settle(shared);
        let wait = match (supply, next) {
            (_, Next::Now) if writers_wait => Some(Duration::ZERO),
            // As long as the move took: it never has more than half of the disk's time.
            (_, Next::Now) => Some(took.min(Duration::from_millis(20))),
            (Supply::Short, _) => Some(Duration::ZERO),
            (Supply::Refused, _) => Some(RETRY),
            // A reader holds a segment that could go; it does not tell when it lets go.
            (Supply::Enough, Next::Soon) => Some(Duration::from_secs(1)),
            (Supply::Enough, Next::Trim) => None,
        };
        let mut spares = lock(&shared.pool.spares);
        let until = wait.map(|wait| Instant::now() + wait);
        while !spares.kicked && !spares.stop {
            spares = match until.map(|until| until.saturating_duration_since(Instant::now())) {
                None => shared
                    .pool
                    .kick
                    .wait(spares)
                    .unwrap_or_else(std::sync::PoisonError::into_inner),
                Some(Duration::ZERO) => break,
                Some(left) => {
                    shared
                        .pool
                        .kick
                        .wait_timeout(spares, left)
                        .unwrap_or_else(std::sync::PoisonError::into_inner)
                        .0
                }
            };
        }
        spares.kicked = false;
    }
    shared.indexes.save(true);
}

/// How many files are ready for the writer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Supply {
    Enough,
    /// More are to be made, unless some come back meanwhile.
    Short,
    /// There was no room for another, or making it failed.
    Refused,
}

/// Makes a file ahead of the writer, if there are not enough.
fn top_up(shared: &Shared) -> Supply {
    let pool = &shared.pool;
    if surplus::delete_one(shared) {
        return Supply::Short;
    }
    let (missing, wanted) = {
        let spares = lock(&pool.spares);
        (
            spares.is_short(pool.is_starved()),
            (spares.ahead || pool.is_starved()) && !spares.stop,
        )
    };
    if !missing {
        pool.starved.store(false, Ordering::Release);
    }
    if !missing || !wanted {
        return Supply::Enough;
    }
    let lacking = pool.missing_reserve_bytes() > 0;
    let (use_as, capacity) = if lacking {
        (Use::Reserve, pool.sizes.reserve_bytes)
    } else {
        (Use::Ahead, pool.sizes.segment_bytes)
    };
    let filled = fill(shared, capacity, use_as);
    let mut spares = lock(&pool.spares);
    spares.making = 0;
    pool.made.notify_all();
    match filled {
        Ok(spare) => {
            spares.give(spare);
            Supply::Short
        }
        Err(error) => {
            let no_room = is_no_room(&error);
            if no_room && !lacking && spares.ready_bytes() > 0 {
                // One is there, which is enough for now.
                return Supply::Enough;
            }
            if no_room && !pool.starved.swap(true, Ordering::AcqRel) {
                tracing::warn!(dir = %shared.dir.display(), "no room for another segment");
            } else if !no_room && error.kind() != io::ErrorKind::Interrupted {
                tracing::error!(dir = %shared.dir.display(), %error, "cannot make a segment ready");
            }
            Supply::Refused
        }
    }
}

/// I8: tells the ledger how much room is left, and ends a full state once a file is ready.
pub(crate) fn settle(shared: &Shared) {
    let ready = shared.pool.ready_room();
    let starved = shared.pool.is_starved();
    let signals = {
        let mut ledger = shared.ledger();
        let active = ledger
            .active
            .as_ref()
            .map_or(0, |active| active.room() as u64);
        ledger.known_room = starved.then_some(active + ready);
        if ledger.phase == Phase::Full && (ready > 0 || !starved) {
            ledger.phase = Phase::Open;
            tracing::info!(dir = %shared.dir.display(), "there is room again");
        }
        if ledger.has_room() {
            ledger.take_rooms()
        } else {
            Vec::new()
        }
    };
    wake_all(signals);
    // The writer may wait for a file.
    shared.work.notify_one();
}
