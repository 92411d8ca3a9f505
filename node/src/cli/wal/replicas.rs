//! The logs of the cluster buffer: one per replica, and the Raft log that they share.

use std::path::{Path, PathBuf};

use hermod_api::ErrorCode;
use hermod_host::{
    console::{output, shell},
    data_dir::CLUSTER_BUFFER_DIRECTORY,
    data_log::damage,
    error::CommandError,
};
use hermod_replication::RAFT_LOG_DIRECTORY;
use hermod_wal::LogVerification;
use serde_json::Value;

use super::{open_failure, verification_json};
use crate::cli::cluster_buffer::replica_directories;

const REBUILD_HINT: &str = "a running node repairs its replicas from the others if `hermod cluster status` shows that \
     they are healthy; otherwise restore a backup";

/// Returns the directories of the cluster buffer's logs, if it holds any data.
pub(super) fn logs(data_dir: &Path) -> Vec<PathBuf> {
    let mut logs = replica_directories(data_dir);
    if !logs.is_empty() {
        let buffer = data_dir.join(CLUSTER_BUFFER_DIRECTORY);
        logs.push(buffer.join(RAFT_LOG_DIRECTORY));
    }
    logs
}

/// Names the logs that a command does not cover.
pub(super) fn print_excluded(logs: &[PathBuf]) {
    if !logs.is_empty() {
        output::error_line("not included: the cluster buffer. Select one of its logs with");
    }
    for log in logs {
        output::error_line(format!("  --dir {}", shell::quote(log)));
    }
}

pub(super) fn verify(logs: &[PathBuf]) -> Result<Vec<LogVerification>, CommandError> {
    let verify = |log: &PathBuf| hermod_wal::verify(log).map_err(|error| open_failure(log, &error));
    logs.iter().map(verify).collect()
}

pub(super) fn print(reports: &[LogVerification]) {
    for report in reports {
        let verdict = if report.healthy {
            "no damage"
        } else {
            "damaged"
        };
        let (dir, records) = (report.inspection.dir.display(), report.records);
        output::line(format!("log {dir}: {records} records, {verdict}"));
    }
}

/// Adds the reports to that of the node's own log.
pub(super) fn add_json(json: &mut Value, reports: &[LogVerification]) {
    if reports.iter().any(|report| !report.healthy) {
        json["healthy"] = false.into();
    }
    if !reports.is_empty() {
        json["cluster_buffer"] = reports.iter().map(verification_json).collect();
    }
}

/// I6: damage is reported as an error that lists what was lost.
pub(super) fn fail_if_damaged(reports: &[LogVerification]) -> Result<(), CommandError> {
    for report in reports {
        let details = report.damage.iter().map(damage::detail).collect();
        super::fail_if_damaged(&report.inspection.dir, details)
            .map_err(|error| error.with_hint(REBUILD_HINT))?;
    }
    Ok(())
}

/// Rejects the repair of a replica, whose files must stay identical to those of the others.
pub(super) fn ensure_not_replica(log: &Path) -> Result<(), CommandError> {
    let parent = std::fs::canonicalize(log.join(".."));
    if parent.is_ok_and(|parent| parent.ends_with(CLUSTER_BUFFER_DIRECTORY)) {
        let message = "a log of the cluster buffer cannot be repaired, because the copy would \
                       differ from the other replicas";
        return Err(CommandError::new(ErrorCode::Configuration, message).with_hint(REBUILD_HINT));
    }
    Ok(())
}
