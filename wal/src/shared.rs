//! State shared by a log's handles, its writer and its capacity thread.

mod budget;
pub(crate) mod cache;
pub(crate) mod erasure;
mod indexes;
pub(crate) mod pool;
pub(crate) mod quarantine;
pub(crate) mod quota;
pub(crate) mod readers;
pub(crate) mod state;

use std::collections::{BTreeMap, HashSet};
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};

use crate::AppendError;
use crate::disk::Disk;
use crate::format::file_name::LogFileName;
use crate::lock::lock;
use crate::options::SyncPolicy;
use crate::recover::LogRecoveryReport;
use crate::recover::listing::LogDirListing;
use crate::segment::index::SegmentIndex;
use crate::segment::{ActiveSegment, SealedSegment};
use crate::shared::cache::LogReadCaches;
use crate::shared::erasure::ErasureState;
use crate::shared::indexes::IndexFileStore;
use crate::shared::pool::SpareFilePool;
use crate::shared::quarantine::SegmentQuarantine;
use crate::shared::readers::ReaderCursors;
use crate::shared::state::{LogMemoryState, LogPhase};
use crate::signal::{BatchWaiter, LogWakeSignal};

/// Maximum number of failed batch ranges to retain. Beyond it, the oldest two are merged along with
/// the batches between them. A ticket that is checked that late may then report a failure for a
/// durable batch, but never the reverse.
const FAILED_RANGES_MAX: usize = 4096;

/// State shared by a log's handles, its writer and its capacity thread.
#[derive(Debug)]
pub(crate) struct SharedLogState {
    pub(crate) dir: PathBuf,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) recovery: LogRecoveryReport,
    pub(crate) segment_bytes: u32,
    /// Whether each group is synced before it counts as durable.
    pub(crate) syncs_always: bool,
    state: Mutex<LogMemoryState>,
    /// Wakes the writer.
    pub(crate) writer_wakeup: Condvar,
    pub(crate) pool: SpareFilePool,
    pub(crate) caches: LogReadCaches,
    pub(crate) readers: ReaderCursors,
    pub(crate) indexes: IndexFileStore,
    /// All batches below this LSN are resolved: durable or failed.
    resolved: AtomicU64,
    any_failed: AtomicBool,
    failed: Mutex<FailedLsnRanges>,
    waiters: Mutex<BTreeMap<(u64, u64), BatchWaiter>>,
    /// Segments whose file failed a write or sync (I7).
    poisoned: Mutex<HashSet<u64>>,
    pub(crate) quarantine: SegmentQuarantine,
    pub(crate) erasure: ErasureState,
    next_waiter: AtomicU64,
}

/// Failed batches, as LSN ranges.
#[derive(Debug, Default)]
struct FailedLsnRanges(BTreeMap<u64, (u64, Option<AppendError>)>);

impl FailedLsnRanges {
    fn add(&mut self, lsn: u64, error: AppendError) {
        if let Some((_, (until, existing))) = self.0.range_mut(..=lsn).next_back()
            && *until == lsn
            && *existing == Some(error)
        {
            *until = lsn + 1;
            return;
        }
        self.0.insert(lsn, (lsn + 1, Some(error)));
        if self.0.len() > FAILED_RANGES_MAX
            && let Some((first, _)) = self.0.pop_first()
            && let Some((_, (until, error))) = self.0.pop_first()
        {
            self.0.insert(first, (until, error));
        }
    }

    fn get(&self, lsn: u64) -> Option<AppendError> {
        let (_, (until, error)) = self.0.range(..=lsn).next_back()?;
        if lsn < *until { *error } else { None }
    }
}

impl SharedLogState {
    pub(crate) fn new(
        dir: PathBuf,
        disk: Arc<dyn Disk>,
        recovery: LogRecoveryReport,
        (segment_bytes, sync): (u32, SyncPolicy),
        state: LogMemoryState,
        pool: SpareFilePool,
        listing: &LogDirListing,
    ) -> Self {
        let saved = listing.indexes.iter().copied();
        let indexes = IndexFileStore::new(Arc::clone(&disk), dir.clone(), saved);
        Self {
            dir,
            disk,
            recovery,
            segment_bytes,
            syncs_always: sync == SyncPolicy::Always,
            state: Mutex::new(state),
            writer_wakeup: Condvar::new(),
            pool,
            caches: LogReadCaches::default(),
            readers: ReaderCursors::default(),
            indexes,
            resolved: AtomicU64::new(0),
            any_failed: AtomicBool::new(false),
            failed: Mutex::default(),
            waiters: Mutex::default(),
            poisoned: Mutex::default(),
            quarantine: SegmentQuarantine::new(listing.damaged.iter().copied()),
            erasure: ErasureState::default(),
            next_waiter: AtomicU64::new(0),
        }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, LogMemoryState> {
        lock(&self.state)
    }

    /// Returns the total size of the log's files.
    pub(crate) fn disk_bytes(&self) -> u64 {
        let live: u64 = self.state().live.values().map(|pin| pin.bytes).sum();
        live + self.pool.bytes()
    }

    /// Returns whether a file is too large to be used again under the quota.
    pub(crate) fn predates_quota(&self, file_bytes: u64) -> bool {
        self.pool.quota_bytes.is_some() && file_bytes > u64::from(self.segment_bytes)
    }

    /// Returns how large the log's files may become, with a new one of the given size.
    ///
    /// I8: the large segments from before a lowered quota may fill it, and only further writes
    /// retire them. So they leave half of the quota to other writes, and all of it to the
    /// reserve. The copy of a large record is never refused.
    pub(crate) fn limit_bytes(&self, new_file_bytes: u64, is_reserve: bool) -> Option<u64> {
        let quota = (self.pool.quota_bytes).filter(|_| !self.predates_quota(new_file_bytes))?;
        let state = self.state();
        let files = state.live.values().map(|pin| pin.bytes);
        let earlier_bytes: u64 = files.filter(|bytes| self.predates_quota(*bytes)).sum();

        let room = if is_reserve { quota } else { quota / 2 };
        Some(quota.max(earlier_bytes.saturating_add(room)))
    }

    /// I7: marks a segment's file so that it is never written, synced or recycled again.
    pub(crate) fn poison_file(&self, number: u64) {
        lock(&self.poisoned).insert(number);
    }

    pub(crate) fn is_poisoned_file(&self, number: u64) -> bool {
        lock(&self.poisoned).contains(&number)
    }

    /// I6: counts damage and prevents the segment's file from being recycled. Returns `true` the
    /// first time this damage is found.
    pub(crate) fn record_damage(&self, segment: u64, offset: u64) -> bool {
        let (is_first_report, is_new_segment) = self.quarantine.record(segment, offset);
        if is_new_segment {
            let linked = match self.link_quarantined(segment) {
                Ok(()) => true,
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => true,
                Err(error) if error.kind() == io::ErrorKind::NotFound => return is_first_report,
                Err(error) => {
                    tracing::warn!(segment, %error, "cannot create a quarantine link for a damaged segment; it will be renamed \
                     when it is reclaimed");
                    false
                }
            };
            self.quarantine.insert(segment, linked);
        }
        if is_first_report {
            self.state().counts.damage += 1;
        }
        is_first_report
    }

    /// Hard-links a segment's file under its quarantine name, which preserves it when the segment
    /// is reclaimed.
    fn link_quarantined(&self, segment: u64) -> io::Result<()> {
        let (live, quarantined) = (LogFileName::Live(segment), LogFileName::Damaged(segment));
        self.disk
            .link(&live.path(&self.dir), &quarantined.path(&self.dir))?;
        self.disk.sync_dir(&self.dir)
    }

    /// Caches the index of a newly sealed segment, so that readers need not rebuild it.
    pub(crate) fn on_segment_sealed(&self, active: &ActiveSegment, index: SegmentIndex) {
        if !index.damage.is_empty() {
            return;
        }
        let index = Arc::new(index);
        self.caches.insert_sealed(&Arc::new(SealedSegment {
            header: active.header,
            file: Arc::clone(&active.file),
            index: Arc::clone(&index),
            pin: Arc::clone(&active.pin),
        }));
        self.indexes.enqueue(&active.header, active.end, index);
    }

    /// Returns the LSN below which all batches are resolved.
    pub(crate) fn resolved(&self) -> u64 {
        self.resolved.load(Ordering::Acquire)
    }

    /// Returns a batch's outcome, if it is resolved.
    pub(crate) fn outcome(&self, lsn: u64) -> Option<Result<(), AppendError>> {
        // I1: a failure is recorded before the batch counts as resolved, so it is read after that.
        let is_resolved = lsn < self.resolved();
        if self.any_failed.load(Ordering::Acquire)
            && let Some(error) = lock(&self.failed).get(lsn)
        {
            return Some(Err(error));
        }
        is_resolved.then_some(Ok(()))
    }

    /// Returns whether anything is waiting for a batch.
    pub(crate) fn has_waiters(&self) -> bool {
        !lock(&self.waiters).is_empty()
    }

    pub(crate) fn new_waiter_id(&self) -> u64 {
        self.next_waiter.fetch_add(1, Ordering::Relaxed)
    }

    /// Registers or replaces a waiter for a batch. Returns the waiter if the batch is already
    /// resolved.
    pub(crate) fn wait_for(
        &self,
        lsn: u64,
        id: u64,
        waiter: BatchWaiter,
    ) -> Result<(), BatchWaiter> {
        let mut waiters = lock(&self.waiters);
        // Checked under the lock, because the resolver takes the lock only after the outcome is
        // visible.
        if self.outcome(lsn).is_some() {
            return Err(waiter);
        }
        waiters.insert((lsn, id), waiter);
        Ok(())
    }

    pub(crate) fn stop_waiting(&self, lsn: u64, id: u64) {
        let waiter = lock(&self.waiters).remove(&(lsn, id));
        drop(waiter);
    }

    /// Marks all batches below the given LSN as resolved and wakes their waiters, in bulk and
    /// outside the locks. Returns the number woken.
    pub(crate) fn resolve_up_to(&self, resolved: u64) -> usize {
        // I1: this is the only place where a batch is reported as durable. It is called after the
        // batch's group was synced.
        self.resolved.fetch_max(resolved, Ordering::AcqRel);
        let ready = {
            let mut waiters = lock(&self.waiters);
            let later = waiters.split_off(&(resolved, 0));
            std::mem::replace(&mut *waiters, later)
        };
        let woken = ready.len();
        for ((lsn, _), waiter) in ready {
            waiter.notify(lsn, self.outcome(lsn).unwrap_or(Err(AppendError::Failed)));
        }
        woken
    }

    /// Records that batches failed and wakes their waiters.
    pub(crate) fn resolve_failed(&self, lsns: &[u64], error: AppendError) {
        self.record_failed(lsns, error);
        self.wake_failed(lsns, error);
    }

    fn record_failed(&self, lsns: &[u64], error: AppendError) {
        let mut failed = lock(&self.failed);
        for lsn in lsns {
            failed.add(*lsn, error);
            self.any_failed.store(true, Ordering::Release);
        }
    }

    fn wake_failed(&self, lsns: &[u64], error: AppendError) {
        let mut woken = Vec::new();
        {
            let mut waiters = lock(&self.waiters);
            for lsn in lsns {
                let mut matching = waiters.split_off(&(*lsn, 0));
                let mut rest = matching.split_off(&(lsn + 1, 0));
                waiters.append(&mut rest);
                woken.extend(matching);
            }
        }
        for ((lsn, _), waiter) in woken {
            waiter.notify(lsn, Err(error));
        }
    }

    /// Terminates the log: no more batches are accepted, written or waited for.
    pub(crate) fn terminate(&self, phase: LogPhase, error: AppendError) -> Vec<LogWakeSignal> {
        let (failed, signals, resolved) = {
            let mut state = self.state();
            state.phase = phase;
            let mut failed = state.fail(|_, _| true);
            // Failing a batch re-queues stream declarations, so fail those too.
            failed.extend(state.fail(|_, _| true));
            // I1: another thread that terminates the log finds these resolved, and must not take
            // them for durable.
            self.record_failed(&failed, error);

            let resolved = state.tail().resolved;
            (failed, state.take_waiters(), resolved)
        };
        self.wake_failed(&failed, error);
        self.resolve_up_to(resolved);
        signals
    }
}
