//! Two logs on one disk, as on a node: measures how WAL traffic affects the sync latency of the
//! metadata store's log.

use std::{
    collections::VecDeque,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use anyhow::anyhow;
use hermod_wal::{Batch, Log, LogOptions, StreamId};
use tempfile::TempDir;

use crate::steady::{self, MAX_BATCHES_IN_FLIGHT};

/// Size of a metadata store entry.
const ENTRY_BYTES: usize = 512;
/// Delay between entries.
const PAUSE: Duration = Duration::from_millis(2);

/// The concurrent load on the WAL.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum BackgroundLoad {
    Idle,
    /// Saturated, writing to recycled files.
    Recycled,
    /// Saturated, with no trimming.
    Untrimmed,
}

/// A WAL and a metadata store log on the same disk.
pub(super) struct ColocatedLogs {
    wal: Log,
    wal_stream: StreamId,
    store_log: Log,
    store_stream: StreamId,
    records: &'static [Vec<u8>],
    _dir: TempDir,
}

impl ColocatedLogs {
    pub(super) fn recycling(dir: TempDir, records: &'static [Vec<u8>]) -> anyhow::Result<Self> {
        let wal = Log::open(LogOptions::new(dir.path().join("log")))?;
        let wal_stream = wal.stream("bench")?;
        steady::warm_up(&wal, wal_stream, records)?;
        let store_log = Log::open(LogOptions {
            segment_bytes: 4 << 20,
            spare_segments: 2,
            ..LogOptions::new(dir.path().join("store"))
        })?;
        let store_stream = store_log.stream("raft")?;
        Ok(Self {
            wal,
            wal_stream,
            store_log,
            store_stream,
            records,
            _dir: dir,
        })
    }

    /// Returns the p99 latency until an entry is durable, in microseconds.
    pub(super) fn p99_us(&self, load: BackgroundLoad, window: Duration) -> anyhow::Result<f64> {
        steady::trim_all(&self.wal, self.wal_stream)?;
        let done = AtomicBool::new(load == BackgroundLoad::Idle);
        let mut latencies = thread::scope(|scope| {
            let load_thread = scope.spawn(|| self.generate_load(load, &done));
            let appended = self.append_entries(window);
            done.store(true, Ordering::Release);
            load_thread
                .join()
                .map_err(|_| anyhow!("the load thread panicked"))??;
            appended
        })?;
        latencies.sort_unstable();
        let index = latencies.len() * 99 / 100;
        let latency = latencies.get(index).copied().unwrap_or_default();
        Ok(latency.as_nanos() as f64 / 1e3)
    }

    /// Appends entries until `window` has elapsed and returns their latencies.
    fn append_entries(&self, window: Duration) -> anyhow::Result<Vec<Duration>> {
        let (started, mut latencies) = (Instant::now(), Vec::new());
        while started.elapsed() < window {
            thread::sleep(PAUSE);
            let append_started = Instant::now();
            let mut batch = Batch::new();
            batch.append(self.store_stream, &[7; ENTRY_BYTES]);
            steady::wait(self.store_log.append(batch)?)?;
            latencies.push(append_started.elapsed());
        }
        Ok(latencies)
    }

    fn generate_load(&self, load: BackgroundLoad, done: &AtomicBool) -> anyhow::Result<()> {
        let (mut tickets, mut batch_index) = (VecDeque::new(), 0);
        while !done.load(Ordering::Acquire) {
            steady::wait_for_capacity(&mut tickets, MAX_BATCHES_IN_FLIGHT)?;
            let mut batch = steady::batch(self.wal_stream, self.records, batch_index);
            if load == BackgroundLoad::Recycled
                && let Some(bounds) = self.wal.bounds(self.wal_stream)
            {
                batch.trim(self.wal_stream, bounds.durable);
            }
            tickets.push_back(self.wal.append(batch)?);
            batch_index += 1;
        }
        tickets.into_iter().try_for_each(steady::wait)
    }
}
