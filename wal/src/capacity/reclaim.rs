//! Recycles or deletes segments that no longer hold live records.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::capacity::compact::{self, CompactionOutcome};
use crate::capacity::policy::{CompactionPolicy, SpaceUsage};
use crate::disk::FileAccessMode;
use crate::format::file_name::LogFileName;
use crate::lock::lock;
use crate::segment::{SegmentPin, SpareFile, read_preamble};
use crate::seq::SeqRange;
use crate::shared::SharedLogState;
use crate::shared::quarantine::SegmentQuarantineAction;
use crate::{Seq, StreamId};

/// Finds and reclaims dead segments, oldest first.
#[derive(Debug, Default)]
pub(crate) struct SegmentReclaimer {
    /// The oldest segment, and where each stream ended in it.
    oldest: Option<(u64, Vec<(StreamId, Seq)>)>,
    /// Whether the oldest segment is being compacted, or may be without a further trim.
    compacting: bool,
    policy: CompactionPolicy,
    /// Whether the directory sync failed after a removal, so that the file may reappear after a
    /// power loss.
    dir_unsynced: bool,
    /// The segment whose failed removal has already been logged.
    failed_removal: Option<u64>,
}

/// When the capacity thread should run the reclaimer again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ReclaimSchedule {
    /// After the next trim.
    AfterTrim,
    /// Soon, because a reader pins a reclaimable segment or compaction was deferred.
    Soon,
    /// Almost immediately, because there are more records to move.
    Now,
}

impl SegmentReclaimer {
    /// Reclaims dead segments and incrementally compacts the oldest live one.
    pub(crate) fn run(&mut self, shared: &Arc<SharedLogState>) -> ReclaimSchedule {
        let schedule = self.reclaim(shared);
        if schedule != ReclaimSchedule::Now {
            self.policy.pause();
        }
        schedule
    }

    fn reclaim(&mut self, shared: &Arc<SharedLogState>) -> ReclaimSchedule {
        loop {
            let Some((number, successor, trimmed)) = oldest_candidate(shared) else {
                return ReclaimSchedule::AfterTrim;
            };
            let is_cached = self
                .oldest
                .as_ref()
                .is_some_and(|(oldest, _)| *oldest == number);
            if !is_cached {
                let Some(ends) = stream_ends(shared, number, successor) else {
                    return ReclaimSchedule::AfterTrim;
                };
                self.oldest = Some((number, ends));
            } else if !trimmed && !self.compacting {
                return ReclaimSchedule::AfterTrim;
            }
            if self.is_needed(shared) {
                let state = shared.state();
                let appended_bytes = state.counts.bytes.saturating_sub(state.counts.moved_bytes);
                let usage = SpaceUsage::of(&state);
                let has_budget = state.default_quota.is_some();
                drop(state);

                if !self.policy.allows(number, usage, appended_bytes) {
                    // Other logs can make space short while this one is idle, so keep checking.
                    self.compacting = has_budget && usage.has_some_garbage();
                    return if self.compacting {
                        ReclaimSchedule::Soon
                    } else {
                        ReclaimSchedule::AfterTrim
                    };
                }

                self.compacting = true;
                let Some((_, ends)) = &mut self.oldest else {
                    return ReclaimSchedule::AfterTrim;
                };
                match compact::step(shared, number, ends) {
                    CompactionOutcome::Moved => return ReclaimSchedule::Now,
                    CompactionOutcome::Deferred => return ReclaimSchedule::Soon,
                    // The stream's records in this segment were all truncated and their numbers
                    // reused.
                    CompactionOutcome::NothingToMove => drop(ends.pop()),
                }
                continue;
            }
            // Remove segments strictly in order. A file that reappears, or cannot be removed, after
            // later ones are gone would leave a gap that looks like damage (I6).
            let is_dir_synced = !self.dir_unsynced || shared.disk.sync_dir(&shared.dir).is_ok();
            if !is_dir_synced || !sync_active_segment(shared) {
                // Otherwise there would be no retry until the next trim.
                shared.state().trimmed = true;
                return ReclaimSchedule::Soon;
            }
            match release(shared, number) {
                SegmentReleaseOutcome::Removed { synced } => {
                    self.dir_unsynced = !synced;
                    self.oldest = None;
                }
                SegmentReleaseOutcome::Pinned => {
                    shared.state().trimmed = true;
                    return ReclaimSchedule::Soon;
                }
                SegmentReleaseOutcome::Failed(error) => {
                    if self.failed_removal != Some(number) {
                        tracing::warn!(segment = number, %error, "cannot remove an obsolete segment; retrying every second");
                        self.failed_removal = Some(number);
                    }
                    shared.state().trimmed = true;
                    return ReclaimSchedule::Soon;
                }
            }
        }
    }

    /// Returns whether any stream still has durable records in the oldest segment.
    fn is_needed(&mut self, shared: &SharedLogState) -> bool {
        let Some((number, ends)) = &mut self.oldest else {
            return false;
        };
        let state = shared.state();
        let last_needed = ends.iter().rposition(|(id, end)| {
            // Only durable trims count, because a crash would undo the others.
            state.streams.get(id).is_some_and(|stream| {
                let contents = stream.durable.contents;
                let in_segment = SeqRange {
                    first: contents.first,
                    next: contents.next.min(*end),
                };
                !in_segment.is_empty() && stream.durable.relocations.any_in(in_segment, *number)
            })
        });
        // A stream that no longer needs the segment never will again. The one that does is checked
        // first next time.
        ends.truncate(last_needed.map_or(0, |index| index + 1));
        last_needed.is_some()
    }
}

/// Ensures that the trim or move that made a segment dead is on disk, and returns whether it is.
///
/// With a sync per group, it already is. Otherwise this syncs the active segment; earlier ones were
/// synced when they were sealed. It uses a separate file handle, so that it does not consume the
/// writer's errors (I7).
fn sync_active_segment(shared: &SharedLogState) -> bool {
    if shared.syncs_always {
        return true;
    }
    let Some(number) = shared
        .state()
        .active
        .as_ref()
        .map(|active| active.header.number)
    else {
        return false;
    };
    let path = LogFileName::Live(number).path(&shared.dir);
    let file = shared.disk.open(&path, FileAccessMode::Write);
    match file.and_then(|file| file.sync_data()) {
        Ok(()) => true,
        Err(error) => {
            tracing::warn!(segment = number, %error, "cannot sync the log, so old segments are not reclaimed");
            false
        }
    }
}

/// Returns the oldest segment if it is eligible for reclamation, its successor, and whether
/// anything was trimmed since the last call.
fn oldest_candidate(shared: &SharedLogState) -> Option<(u64, u64, bool)> {
    let mut state = shared.state();
    let trimmed = std::mem::take(&mut state.trimmed);
    let active = state.active.as_ref()?.header.number;
    let mut numbers = state.live.keys().copied();
    // Keep the newest sealed segment, because recovery falls back to it if the newest table is
    // damaged.
    let (number, successor) = (numbers.next()?, numbers.next()?);
    (successor < active).then_some((number, successor, trimmed))
}

/// Returns where each stream ended in a segment, from the next segment's table or else from the
/// segment's own records.
fn stream_ends(
    shared: &SharedLogState,
    number: u64,
    successor: u64,
) -> Option<Vec<(StreamId, Seq)>> {
    let path = LogFileName::Live(successor).path(&shared.dir);
    let file = shared.disk.open(&path, FileAccessMode::Read).ok()?;
    if let Some(table) = read_preamble(file.as_ref()).ok()?.table {
        return Some(
            table
                .streams
                .iter()
                .map(|(id, entry)| (*id, entry.contents.next))
                .collect(),
        );
    }
    let sealed = crate::read::locate::get_sealed(shared, number).ok()?;
    let ends = sealed
        .index
        .streams()
        .filter_map(|(id, runs)| Some((id, runs.map(|run| run.until).max()?)));
    Some(ends.collect())
}

enum SegmentReleaseOutcome {
    Removed {
        /// Whether the removal is durable.
        synced: bool,
    },
    /// A reader has pinned the segment.
    Pinned,
    /// The file could not be removed.
    Failed(io::Error),
}

/// Removes a dead segment from the log, unless a reader has pinned it.
fn release(shared: &SharedLogState, number: u64) -> SegmentReleaseOutcome {
    let _files = lock(&shared.erasure.files);

    // I13: the reader of a stalled sink would hold on to this segment, and so to all later ones.
    if shared.state().default_quota.is_some() {
        shared.readers.unpin(number);
    }

    shared.caches.evict(number);
    shared.indexes.remove(number);
    let pin = {
        let mut state = shared.state();
        // Pins are only taken under this lock.
        if state
            .live
            .get(&number)
            .is_some_and(|pin| Arc::strong_count(pin) > 1)
        {
            return SegmentReleaseOutcome::Pinned;
        }
        match state.live.remove(&number) {
            Some(pin) => pin,
            None => return SegmentReleaseOutcome::Removed { synced: true },
        }
    };
    match retire_file(shared, number, &pin) {
        // A file that is already gone counts as removed.
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            shared.state().live.insert(number, pin);
            return SegmentReleaseOutcome::Failed(error);
        }
        _ => {}
    }
    let synced = shared.disk.sync_dir(&shared.dir);
    if let Err(error) = &synced {
        tracing::warn!(segment = number, %error, "cannot sync the directory after removing a segment");
    }
    SegmentReleaseOutcome::Removed {
        synced: synced.is_ok(),
    }
}

/// Retires a segment's file by quarantining, recycling or deleting it.
fn retire_file(shared: &SharedLogState, number: u64, pin: &SegmentPin) -> io::Result<()> {
    let path = LogFileName::Live(number).path(&shared.dir);
    // I6: a damaged file is preserved under its quarantine name.
    match shared.quarantine.action(number) {
        SegmentQuarantineAction::NotDamaged => {}
        SegmentQuarantineAction::Linked => return shared.disk.remove(&path),
        SegmentQuarantineAction::Rename => {
            let quarantine_path = LogFileName::Damaged(number).path(&shared.dir);
            return shared.disk.rename(&path, &quarantine_path);
        }
    }
    // I7: a file that failed a write or sync is never written again.
    if !shared.is_poisoned_file(number)
        && !shared.predates_quota(pin.bytes)
        && number >= shared.erasure.recycle_from.load(Ordering::SeqCst)
    {
        let capacity = u32::try_from(pin.bytes).unwrap_or(0);
        let file = SpareFile::recycled(path.clone(), capacity);
        let pool = &shared.pool;
        match pool.recycle(shared.disk.as_ref(), &shared.dir, &file) {
            Ok(()) => return Ok(()),
            // Fall back to deleting it. If that fails too, its error is the one reported.
            Err(error) => tracing::debug!(segment = number, %error, "cannot recycle a segment"),
        }
    }
    shared.disk.remove(&path)
}
