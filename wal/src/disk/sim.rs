//! An in-memory disk for tests. It can lose unsynced data, fail, fill up and block syncs.
//!
//! It models the worst behavior of real disks and file systems:
//! - Written data stays in the page cache until the file is synced. A power loss may persist any
//!   part of it: everything up to some write, or pages (4 KiB) or sectors (512 B) in any order,
//!   including contents that were overwritten before the sync.
//! - Creations, renames and deletions are cached too, and become durable when the directory is
//!   synced. Before that they persist mostly, but not always, in order.
//! - A file's size may become durable before its data.
//! - After a failed sync, pages are marked clean whether or not they reached the disk, until they
//!   are [evicted](SimDisk::evict).
//! - A write that fails or runs out of space may have written a prefix.
//! - The disk may disappear between two steps and fail from then on.
//!
//! It does not model bit rot: synced data stays intact unless a test [changes](SimDisk::change) it.
//!
//! ```
//! use hermod_wal::{Batch, LogOptions, disk::SimDisk};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let disk = SimDisk::new(1);
//! let log = disk.open_log(LogOptions::new("/log"))?;
//! let orders = log.stream("orders")?;
//! let mut batch = Batch::new();
//! batch.append(orders, b"one");
//! log.append(batch)?.wait()?;
//!
//! // Simulate a power failure and reopen the log.
//! let log = disk.crash(7).open_log(LogOptions::new("/log"))?;
//! let orders = log.find_stream("orders").expect("its record was durable");
//! assert_eq!(log.bounds(orders).map(|bounds| bounds.next.0), Some(1));
//! # Ok(())
//! # }
//! ```

mod content;
mod faults;
mod operations;
mod volume;

use std::collections::{HashMap, HashSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use rand::SeedableRng;
use rand::rngs::StdRng;

use self::content::SimFileContent;
pub use self::faults::{SimDiskFault, SimFaultPlan};
use self::volume::SimVolume;
use crate::format::file_name::LogFileName;
use crate::lock::lock;

/// An in-memory disk. Clones share the same disk.
#[derive(Clone, Debug)]
pub struct SimDisk(Arc<SimDiskShared>);

#[derive(Debug)]
struct SimDiskShared {
    state: Mutex<SimDiskState>,
    /// Notified when syncs are blocked or unblocked, and when a sync starts waiting.
    gate: Condvar,
}

#[derive(Debug)]
struct SimDiskState {
    volume: SimVolume,
    locked: HashSet<PathBuf>,
    /// Number of open handles per file.
    open_handles: HashMap<u64, usize>,
    rng: StdRng,
    capacity: Option<u64>,
    syncs_blocked: bool,
    /// Number of syncs that are currently blocked.
    blocked_syncs: u32,
    counts: SimDiskCounters,
    faults: SimFaultPlan,
    snapshots: Option<Vec<SimDiskSnapshot>>,
}

/// Counters of the operations performed on a disk.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct SimDiskCounters {
    /// Number of file syncs.
    pub syncs: u64,
    /// Number of file writes.
    pub writes: u64,
    /// Bytes read.
    pub read_bytes: u64,
    /// Number of mutating operations: writes, syncs and directory changes.
    pub steps: u64,
}

/// A snapshot of a disk between two steps, including its page cache.
#[derive(Clone, Debug)]
pub struct SimDiskSnapshot {
    steps: u64,
    volume: SimVolume,
}

impl SimDiskSnapshot {
    /// Returns the number of steps before the snapshot.
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// Returns the disk as it was, including the page cache. This is what a process crash leaves
    /// behind.
    pub fn copy(&self) -> SimDisk {
        SimDisk::from_volume(self.volume.copy())
    }

    /// Returns the disk after a power loss at this point. The seed determines which unsynced data
    /// survives.
    pub fn crash(&self, seed: u64) -> SimDisk {
        SimDisk::from_volume(self.volume.crash(seed))
    }
}

impl SimDiskState {
    /// Starts a step. Fails if the disk has disappeared.
    fn step(&mut self) -> io::Result<()> {
        if let Some(snapshots) = &mut self.snapshots {
            snapshots.push(SimDiskSnapshot {
                steps: self.counts.steps,
                volume: self.volume.clone(),
            });
        }
        self.counts.steps += 1;
        self.faults.step()
    }
}

impl SimDisk {
    /// Creates an empty disk. The seed determines the effects of faults and the segment salts.
    pub fn new(seed: u64) -> Self {
        Self::from_volume(SimVolume::new(seed))
    }

    fn from_volume(volume: SimVolume) -> Self {
        let state = SimDiskState {
            rng: StdRng::seed_from_u64(volume.salt),
            volume,
            locked: HashSet::new(),
            open_handles: HashMap::new(),
            capacity: None,
            syncs_blocked: false,
            blocked_syncs: 0,
            counts: SimDiskCounters::default(),
            faults: SimFaultPlan::default(),
            snapshots: None,
        };
        Self(Arc::new(SimDiskShared {
            state: Mutex::new(state),
            gate: Condvar::new(),
        }))
    }

    fn state(&self) -> MutexGuard<'_, SimDiskState> {
        lock(&self.0.state)
    }

    /// Returns the operation counters.
    pub fn counts(&self) -> SimDiskCounters {
        self.state().counts
    }

    /// Injects faults from now on, replacing any set earlier.
    pub fn set_faults(&self, faults: SimFaultPlan) {
        self.state().faults = faults;
    }

    /// Limits the total size of all files.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.state().capacity = bytes;
    }

    /// Blocks or unblocks file syncs.
    pub fn hold_syncs(&self, hold: bool) {
        self.state().syncs_blocked = hold;
        self.0.gate.notify_all();
    }

    /// Waits until a sync is blocked by [`hold_syncs`](Self::hold_syncs).
    pub fn until_held(&self) {
        let mut state = self.state();
        while state.blocked_syncs == 0 {
            state = self.wait(state);
        }
    }

    fn wait<'a>(&self, state: MutexGuard<'a, SimDiskState>) -> MutexGuard<'a, SimDiskState> {
        let result = self.0.gate.wait(state);
        result.unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the total size of all files.
    pub fn bytes(&self) -> u64 {
        self.state().volume.bytes()
    }

    /// Returns the paths of all files, sorted.
    pub fn files(&self) -> Vec<PathBuf> {
        self.state().volume.paths()
    }

    /// Returns the paths of the log's segments, oldest first.
    pub fn segments(&self) -> Vec<PathBuf> {
        let mut files = self.files();
        files.retain(|path| {
            let name = path.file_name().and_then(|name| name.to_str());
            matches!(
                name.and_then(LogFileName::parse),
                Some(LogFileName::Live(_))
            )
        });
        files
    }

    /// Returns a file's contents, or nothing if it does not exist.
    pub fn content(&self, path: &Path) -> Vec<u8> {
        let state = self.state();
        let file = state.volume.find(path);
        file.and_then(|file| state.volume.file(file))
            .map_or_else(|_| Vec::new(), SimFileContent::to_vec)
    }

    /// Durably modifies a file without going through the log, creating it if needed.
    pub fn change(&self, path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
        let mut content = self.content(path);
        change(&mut content);
        let synced = SimFileContent::synced(&content);
        self.state().volume.insert_synced(path, synced);
    }

    /// Deletes a file without going through the log.
    pub fn delete(&self, path: &Path) {
        self.state().volume.remove_synced(path);
    }

    /// Drops clean pages from the page cache, so that reads after a failed sync return what is
    /// really on disk.
    pub fn evict(&self) {
        self.state().volume.evict();
    }

    /// Returns a copy of the disk, including the page cache. This is what a process crash leaves
    /// behind.
    #[must_use]
    pub fn copy(&self) -> Self {
        Self::from_volume(self.state().volume.copy())
    }

    /// Returns the disk after a power loss now. The seed determines which unsynced data survives.
    #[must_use]
    pub fn crash(&self, seed: u64) -> Self {
        Self::from_volume(self.state().volume.crash(seed))
    }

    /// Starts taking a snapshot before each step.
    pub fn record(&self) {
        self.state().snapshots = Some(Vec::new());
    }

    /// Stops recording and returns the snapshots, followed by one of the current state.
    pub fn recorded(&self) -> Vec<SimDiskSnapshot> {
        let mut state = self.state();
        let mut snapshots = state.snapshots.take().unwrap_or_default();
        snapshots.push(SimDiskSnapshot {
            steps: state.counts.steps,
            volume: state.volume.clone(),
        });
        snapshots
    }

    /// Returns a digest of the names and contents of all files.
    pub fn digest(&self) -> u64 {
        self.state().volume.digest()
    }

    /// Writes all files to a real directory, where they can be inspected or opened.
    pub fn save(&self, to: &Path) -> io::Result<()> {
        self.state().volume.save(to)
    }
}

#[cfg(test)]
mod tests;
