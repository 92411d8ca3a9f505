//! Loads a workflow's idempotency keys, moves them into runs, and evicts the oldest.
//!
//! Each step reads durable records and commits in one atomic batch, so it can fail or be canceled
//! at any point.

use std::{sync::Arc, time::Duration};

use hermod_wal::{AppendError, Batch, QuotaGroup, QuotaUsage, Seq, StreamId};
use tokio::time::Instant;

use super::{
    IdempotencyStore, KeyState, RecentKey,
    records::{self, ENTRY_BYTES, KeyEntry, KeyStorageError, blocking},
    run::{self, KeyRun},
};
use crate::{
    primitives::clock,
    storage::{
        keys,
        log::{DataLog, LogError},
    },
};

/// Approximate size of one write, small enough not to delay messages.
const BATCH_BYTES_MAX: usize = 256 << 10;

/// Keys per packed record.
pub(super) const RECORD_KEYS: usize = 512;

/// Keys removed from the hash map per lock, so that requests do not wait for a whole run.
const KEYS_PER_LOCK: usize = 1024;

/// Maximum number of runs. The manifest must fit in a register.
const RUNS_MAX: usize = 3000;

/// Maximum interval between checks for expired keys.
const EXPIRY_INTERVAL_MAX: Duration = Duration::from_mins(1);

/// Minimum interval between passes. Every rejected request asks for one.
const PASS_INTERVAL_MIN: Duration = Duration::from_millis(20);

/// Delay after a failed step.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Runs until it is canceled. A workflow without keys does no work and has no timer.
pub(super) async fn run(store: &Arc<IdempotencyStore>) -> Result<(), KeyStorageError> {
    let names = keys::key_streams(&store.workflow);
    if names.iter().any(|name| store.stream(name).is_some()) {
        let loading = store.clone();
        let state = blocking(move || loading.load()).await?;
        *store.state.lock() = state;
    }
    store.loaded.cancel();
    let interval = Duration::from_millis(store.plan.window_ms).min(EXPIRY_INTERVAL_MAX);
    let mut next_expiry = Instant::now();
    let mut is_failing = false;
    loop {
        let is_expiry_due = Instant::now() >= next_expiry;
        if is_expiry_due {
            next_expiry = Instant::now() + interval;
        }
        if let Err(error) = store.maintain(is_expiry_due).await {
            if !std::mem::replace(&mut is_failing, true) {
                tracing::warn!(workflow = %store.workflow, %error, "idempotency key maintenance failed; retrying");
            }
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        }
        is_failing = false;
        tokio::time::sleep(PASS_INTERVAL_MIN).await;
        let has_keys = store.state.lock().key_count() > 0;
        tokio::select! {
            () = store.maintenance_due.notified() => {}
            () = tokio::time::sleep_until(next_expiry), if has_keys => {}
        }
    }
}

impl IdempotencyStore {
    /// Reads the recent keys and the indexes of the runs. Blocks on disk I/O.
    fn load(&self) -> Result<KeyState, KeyStorageError> {
        let (log, buffer_end) = (self.log(), self.durable_buffer_end());
        let [new_keys, packed_keys, runs] =
            keys::key_streams(&self.workflow).map(|name| self.stream(&name));
        let mut state = KeyState::default();
        if let Some((stream, manifest)) = runs.zip(log.register(&self.manifest_name())) {
            let (evicted_until_ms, extents) = run::decode_manifest(&manifest)?;
            state.evicted_until_ms = evicted_until_ms;
            let mut runs = Vec::new();
            for extent in extents {
                match KeyRun::load(log, stream, extent, buffer_end)? {
                    Some(run) => runs.push(Arc::new(run)),
                    None => state.evicted_until_ms = state.evicted_until_ms.max(extent.newest_ms),
                }
            }
            state.runs = runs.into();
        }
        // Oldest first, so that a key that expired and was stored again gets its later time.
        for stream in [packed_keys, new_keys].into_iter().flatten() {
            let (entries, _) = records::read_oldest(log, stream, usize::MAX)?;
            if Some(stream) == new_keys {
                state.unpacked = entries.len() as u64;
            }
            state.recent.extend(entries.iter().map(|entry| {
                let key = RecentKey {
                    time_ms: entry.time_ms,
                    buffer_end,
                };
                (entry.fingerprint, key)
            }));
        }
        Ok(state)
    }

    async fn maintain(&self, is_expiry_due: bool) -> Result<(), KeyStorageError> {
        // I8: first free space, which also works on a full disk.
        self.evict_runs().await?;
        if is_expiry_due {
            self.expire_recent().await?;
        }
        let unpacked = self.state.lock().unpacked;
        if unpacked >= self.pack_keys() {
            self.pack().await?;
            self.state.lock().unpacked -= unpacked;
            while self.write_run().await? {
                self.evict_runs().await?;
            }
        }
        Ok(())
    }

    /// Moves the new keys into large records.
    async fn pack(&self) -> Result<(), KeyStorageError> {
        let new_keys = self.new_keys_stream().map_err(LogError::from)?;
        let packed_keys = self.create_stream(&keys::packed_keys(&self.workflow))?;
        let count = self.batch_bytes() / ENTRY_BYTES;
        let record_keys = RECORD_KEYS.min(self.run_keys() as usize);
        let end = records::durable_range(self.log(), new_keys).end;
        while records::durable_range(self.log(), new_keys).start < end {
            let log = self.log().clone();
            let read = blocking(move || records::read_oldest(&log, new_keys, count));
            let (entries, next) = read.await?;
            let write = self.write(|batch| {
                for entries in entries.chunks(record_keys) {
                    records::append(batch, packed_keys, entries);
                }
                batch.trim(new_keys, next);
            });
            write.await?;
        }
        Ok(())
    }

    /// Turns the oldest packed keys into a run if there are enough, and returns whether it did.
    async fn write_run(&self) -> Result<bool, KeyStorageError> {
        let packed_keys = self.create_stream(&keys::packed_keys(&self.workflow))?;
        let stream = self.create_stream(&keys::key_runs(&self.workflow))?;
        // On a small disk, runs are smaller, so that evicting one leaves most keys.
        let disk_keys = self.disk_usage(stream).map_or(u64::MAX, |usage| {
            (usage.limit_bytes / 16 / ENTRY_BYTES as u64).max(RECORD_KEYS as u64)
        });
        let run_keys = self.run_keys().min(disk_keys) as usize;
        if self.log().stream_bytes(packed_keys).unwrap_or(0) < (run_keys * ENTRY_BYTES) as u64 {
            return Ok(false);
        }
        let (mut runs, evicted_until_ms) = self.manifest();
        let stored = records::durable_range(self.log(), stream);
        let last_end = runs.last().map(|last| last.extent.index_records().end);
        let first = last_end.unwrap_or(stored.start);
        if stored.end > first {
            // An earlier attempt was interrupted.
            // The stored manifest may also list a damaged run there.
            let manifest = run::encode_manifest(evicted_until_ms, &runs);
            let rewind = self.write(|batch| {
                batch.rewind(stream, Seq(first));
                batch.set(&self.manifest_name(), &manifest);
            });
            rewind.await?;
        }
        let (log, buffer) = (self.log().clone(), self.buffer.stream_id());
        let build = blocking(move || {
            let (mut entries, next) = records::read_oldest(&log, packed_keys, run_keys / 4 * 5)?;
            let buffer_end = records::durable_range(&log, buffer).end;
            let (run, records) = KeyRun::build(stream, first, &mut entries, buffer_end);
            Ok((run, records, entries, next))
        });
        let (run, records, entries, next) = build.await?;
        // All packed keys may have been lost to damage.
        if !entries.is_empty() {
            for records in records.chunks((self.batch_bytes() / records[0].len()).max(1)) {
                let write = self.write(|batch| {
                    for record in records {
                        batch.append(stream, record);
                    }
                });
                write.await?;
            }
            runs.push(Arc::new(run));
        }
        let manifest = run::encode_manifest(evicted_until_ms, &runs);
        let commit = self.write(|batch| {
            batch.set(&self.manifest_name(), &manifest);
            batch.trim(packed_keys, next);
        });
        commit.await?;
        self.state.lock().runs = runs.into();
        self.remove_from_recent(&entries).await;
        Ok(true)
    }

    /// Removes keys that are now in a run from the hash map, unless they were stored again since.
    async fn remove_from_recent(&self, entries: &[KeyEntry]) {
        for entries in entries.chunks(KEYS_PER_LOCK) {
            {
                let mut state = self.state.lock();
                for entry in entries {
                    let recent = state.recent.get(&entry.fingerprint);
                    if recent.is_some_and(|key| key.time_ms == entry.time_ms) {
                        state.recent.remove(&entry.fingerprint);
                    } else if let Some(claimed) = state.claimed.get_mut(&entry.fingerprint) {
                        claimed.is_in_run |= claimed.time_ms == entry.time_ms;
                    }
                }
            }
            tokio::task::yield_now().await;
        }
    }

    /// Evicts the oldest runs while they have expired, or exceed `max_keys` or their disk space.
    async fn evict_runs(&self) -> Result<(), KeyStorageError> {
        let Some(stream) = self.stream(&keys::key_runs(&self.workflow)) else {
            return Ok(());
        };
        loop {
            let (runs, earlier_eviction_ms) = self.manifest();
            let Some((oldest, rest)) = runs.split_first() else {
                return Ok(());
            };
            let expired_until = self.expired_until(clock::now_ms());
            let remaining = self.state.lock().key_count() - oldest.key_count();
            let early_cause = if oldest.extent.newest_ms <= expired_until {
                None
            } else if remaining >= self.plan.max_keys || runs.len() > RUNS_MAX {
                Some("raise `idempotency.max_keys`")
            } else if self.exceeds_disk_share(stream) {
                Some("free up disk space or raise `data_quota`")
            } else {
                return Ok(());
            };
            let evicted_until_ms = match early_cause {
                Some(_) => earlier_eviction_ms.max(oldest.extent.newest_ms),
                None => earlier_eviction_ms,
            };
            let manifest = run::encode_manifest(evicted_until_ms, rest);
            let commit = self.write(|batch| {
                batch.set(&self.manifest_name(), &manifest);
                batch.trim(stream, Seq(oldest.extent.index_records().end));
                batch.reserved();
            });
            commit.await?;
            if let Some(remedy) = early_cause.filter(|_| earlier_eviction_ms <= expired_until) {
                tracing::warn!(
                    workflow = %self.workflow,
                    "evicting idempotency keys before their window ends; to keep them longer, {remedy}"
                );
            }
            let mut state = self.state.lock();
            (state.runs, state.evicted_until_ms) = (rest.into(), evicted_until_ms);
        }
    }

    /// Removes the expired keys that are not in a run.
    async fn expire_recent(&self) -> Result<(), KeyStorageError> {
        let expired_until = self.expired_until(clock::now_ms());
        let is_expired = |key: &RecentKey| key.time_ms <= expired_until;
        if !self.state.lock().recent.values().any(is_expired) {
            return Ok(());
        }
        let [new_keys, packed_keys, _] = keys::key_streams(&self.workflow);
        for name in [new_keys, packed_keys] {
            let Some(stream) = self.stream(&name) else {
                continue;
            };
            let log = self.log().clone();
            let range = records::durable_range(&log, stream);
            let first = range.start;
            let scan = blocking(move || {
                records::scan(&log, stream, range, |record| {
                    let entries = records::decode(record)?;
                    Ok(entries.iter().all(|entry| entry.time_ms <= expired_until))
                })
            });
            let next = scan.await?;
            if next > first {
                let trim = self.write(|batch| {
                    batch.trim(stream, Seq(next));
                    batch.reserved();
                });
                trim.await?;
            }
        }
        let mut state = self.state.lock();
        state.recent.retain(|_, key| !is_expired(key));
        let capacity = state.recent.len() * 2;
        state.recent.shrink_to(capacity);
        Ok(())
    }

    /// Returns the size of the runs, and how much of the log other streams leave for them. They
    /// have a quota group of their own, so they never count against the workflow's quota.
    fn disk_usage(&self, runs: StreamId) -> Option<QuotaUsage> {
        if !self.shares_disk {
            return None;
        }
        let mut group = QuotaGroup::default();
        group.streams.push(runs);
        group.evicts_records = true;
        // This also measures the disk's free space again.
        self.log().set_quota_group(group);
        self.log().quota_usage(runs)
    }

    /// I8, I13: the keys of all workflows together get half of the space that messages leave.
    /// Workflows with more keys than average evict first.
    fn exceeds_disk_share(&self, runs: StreamId) -> bool {
        let Some(usage) = self.disk_usage(runs) else {
            return false;
        };
        let (mut total, mut own, mut workflows) = (0, 0, 0);
        for stream in self.log().streams() {
            if !keys::is_key_stream(&stream.name) {
                continue;
            }
            let scope = keys::scope_of(&stream.name).unwrap_or_default();
            total += stream.bytes;
            own += if *self.workflow == *scope {
                stream.bytes
            } else {
                0
            };
            workflows += u64::from(stream.name == keys::new_keys(scope));
        }
        let unused = usage.limit_bytes.saturating_sub(usage.used_bytes);
        usage.used_bytes > unused || (total > unused && own * workflows >= total)
    }

    pub(super) async fn write(&self, build: impl Fn(&mut Batch)) -> Result<(), LogError> {
        let log = DataLog::new(self.log().clone());
        let enqueued = log.enqueue_with(|log| {
            // I5: the next run of the workflow may already have loaded the keys.
            if self.stopped.is_cancelled() {
                return Err(AppendError::Closed);
            }
            let mut batch = Batch::new();
            build(&mut batch);
            log.append(batch)
        });
        enqueued.await?.await?;
        Ok(())
    }

    /// Returns the runs, and the time up to which keys were evicted early.
    fn manifest(&self) -> (Vec<Arc<KeyRun>>, i64) {
        let state = self.state.lock();
        (state.runs.to_vec(), state.evicted_until_ms)
    }

    fn manifest_name(&self) -> String {
        keys::key_manifest(&self.workflow)
    }

    pub(super) fn batch_bytes(&self) -> usize {
        BATCH_BYTES_MAX.min(self.log().batch_bytes_max() / 4)
    }

    fn durable_buffer_end(&self) -> u64 {
        records::durable_range(self.log(), self.buffer.stream_id()).end
    }

    fn stream(&self, name: &str) -> Option<StreamId> {
        self.log().find_stream(name)
    }

    fn create_stream(&self, name: &str) -> Result<StreamId, LogError> {
        Ok(self.log().stream(name)?)
    }
}
