//! The write-ahead log that holds the Raft logs of all groups on a node.
//!
//! All methods block on disk I/O.

use std::{
    io,
    path::Path,
    sync::{Arc, Mutex},
};

use hermod_wal::{Log, LogOptions, LogWriteState, disk::Disk};

use crate::{files::QUARANTINE_PREFIX, sync::lock};

/// A log that is reopened after its disk has failed, so that the replicas recover with the disk.
pub(crate) struct SharedWal {
    options: LogOptions,
    disk: Arc<dyn Disk>,
    log: Mutex<Log>,
}

impl SharedWal {
    /// Opens or creates the log, given the segment size of the groups' logs.
    ///
    /// # Errors
    /// `InvalidData` if it is damaged.
    pub(crate) fn open(disk: Arc<dyn Disk>, dir: &Path, segment_bytes: u32) -> io::Result<Self> {
        let options = raft_log_options(dir, segment_bytes);
        Ok(Self {
            log: Mutex::new(open_intact(&options, &disk)?),
            options,
            disk,
        })
    }

    /// Returns the log, after reopening it if it is poisoned (I7). Replicas that still use the
    /// poisoned one fail at their next write, and restart.
    pub(crate) fn get(&self) -> io::Result<Log> {
        let mut log = lock(&self.log);
        if let LogWriteState::Poisoned { .. } = log.state() {
            // The error only repeats that it is poisoned.
            log.close().unwrap_or_default();
            let reopened = open_intact(&self.options, &self.disk);
            *log = reopened.map_err(|error| match error.kind() {
                // The replicas need a new ID, which they only get when the host is opened.
                io::ErrorKind::InvalidData => {
                    io::Error::other(format!("{error}. Restart the node to rebuild its replicas"))
                }
                _ => error,
            })?;
        }
        Ok(log.clone())
    }

    pub(crate) fn close(&self) -> io::Result<()> {
        lock(&self.log).close().map_err(io::Error::other)
    }
}

/// Sets the size of a log's segments, and limits its reserve to one of them.
pub(crate) fn with_segments(base: LogOptions, segment_bytes: u32) -> LogOptions {
    LogOptions {
        segment_bytes,
        reserve_bytes: base.reserve_bytes.min(segment_bytes.into()),
        ..base
    }
}

/// Returns the options of the shared log, given the segment size of the groups' logs.
pub(crate) fn raft_log_options(dir: &Path, segment_bytes: u32) -> LogOptions {
    // An entry must fit in a segment, and can hold a whole small segment of a group.
    let segment_bytes = segment_bytes.max(segment_bytes.saturating_mul(4).min(1 << 20));
    LogOptions {
        pending_bytes_max: 64 << 20,
        spare_segments: 2,
        ..with_segments(LogOptions::new(dir), segment_bytes)
    }
}

fn open_intact(options: &LogOptions, disk: &Arc<dyn Disk>) -> io::Result<Log> {
    let log = Log::open_on(options.clone(), Arc::clone(disk)).map_err(io::Error::other)?;
    // I6: a replica with a hole in its log could vote without knowing what it has lost. Recovery
    // reports damage only once, so the quarantined file keeps later starts from succeeding.
    let files = disk.list(&options.dir)?;
    let quarantined = files
        .iter()
        .find(|file| file.name.starts_with(QUARANTINE_PREFIX));
    let reason = match (log.recovery().damage.first(), quarantined) {
        (Some(damage), _) => format!(
            "its Raft log is corrupt in segment {} at offset {}",
            damage.segment, damage.offset
        ),
        (None, Some(file)) => format!("its Raft log is corrupt in `{}`", file.name),
        (None, None) => return Ok(log),
    };
    Err(io::Error::new(io::ErrorKind::InvalidData, reason))
}
