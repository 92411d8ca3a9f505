//! Opens and closes a node's write-ahead log according to its configuration.

pub mod damage;
pub mod shared_disk;

use std::sync::Arc;

use hermod_api::ErrorCode;
use hermod_wal::{BatchCompression, Log, LogOpenError, LogOptions, SyncPolicy, disk::Disk as _};

use crate::{
    config::{self, NodeConfig},
    data_dir::DataDir,
    error::CommandError,
};

/// On a smaller disk, several spare segments would take space that the replicas need.
const SMALL_DISK_BYTES: u64 = 8 << 30;

/// Returns the options for opening the log in `directory`.
pub fn options(config: &NodeConfig, directory: &DataDir) -> LogOptions {
    let mut options = LogOptions::new(directory.log());
    options.quota_bytes = config.data_quota;
    options.sync = match config.sync {
        config::SyncMode::Always => SyncPolicy::Always,
        config::SyncMode::Interval(interval) => SyncPolicy::Interval(interval),
        config::SyncMode::Os => SyncPolicy::Os,
    };
    options.compression = match config.log_compression {
        config::LogCompression::Off => BatchCompression::Off,
        config::LogCompression::Lz4 => BatchCompression::Lz4,
    };
    if config.sync != config::SyncMode::Always {
        tracing::warn!(
            "`sync` is not `always`: acknowledged messages that are not yet synced are lost if \
             the machine fails"
        );
    }
    options
}

/// Opens the log and reports what recovery found (I6).
pub fn open(options: LogOptions) -> Result<Log, CommandError> {
    report_opening(Log::open(options))
}

/// Like [`open`], for a node whose disk may also hold replicas of the cluster buffer.
pub fn open_beside_replicas(config: &NodeConfig, directory: &DataDir) -> Result<Log, CommandError> {
    let disk = shared_disk::SharedDisk::for_node_log(directory.path());
    let mut options = options(config, directory);
    if disk
        .space(directory.path())
        .is_ok_and(|space| space.total_bytes < SMALL_DISK_BYTES)
    {
        options.spare_segments = 1;
    }

    report_opening(Log::open_on(options, Arc::new(disk)))
}

fn report_opening(opened: Result<Log, LogOpenError>) -> Result<Log, CommandError> {
    let log = opened.map_err(|error| {
        let code = match error {
            LogOpenError::NewerFormat { .. } => ErrorCode::DirectoryNewer,
            LogOpenError::Locked { .. } => ErrorCode::DirectoryLocked,
            _ => ErrorCode::Log,
        };
        CommandError::new(code, error)
    })?;
    let recovery = log.recovery();
    tracing::debug!(
        segments = recovery.segments,
        clean = recovery.clean,
        torn_bytes = recovery.torn_bytes,
        damaged = recovery.damage.len(),
        "opened write-ahead log"
    );
    for damage in &recovery.damage {
        let (code, damage) = (ErrorCode::LogDamaged.text(), damage::describe(damage));
        tracing::error!(code, damage, "write-ahead log is corrupt");
    }
    Ok(log)
}

/// Closes the log on a blocking thread, because closing waits for the disk.
pub async fn close(log: Log) {
    match tokio::task::spawn_blocking(move || log.close()).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::error!(%error, "write-ahead log did not close cleanly"),
        Err(error) => tracing::error!(%error, "task closing the write-ahead log failed"),
    }
}
