//! Copies the cluster buffer's replicas from a running node into a backup.

use std::{fs::File, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use hermod_api::ErrorCode;
use hermod_host::{
    admin::control::{self, ControlRequest, MissingReplica, ReplicaListing},
    data_dir::CLUSTER_BUFFER_DIRECTORY,
    error::{CommandError, ErrorDetail},
};
use hermod_replication::RAFT_LOG_DIRECTORY;
use serde_json::json;

use super::{copy, copy_log, create_directory, io_failure, sync_directory};
use crate::cli::cluster_buffer::warn;

/// Fails if the backup would lack a buffer group, unless that is allowed.
pub(super) fn ensure_complete(
    listing: &ReplicaListing,
    allow_partial: bool,
) -> Result<(), CommandError> {
    let details = listing.missing.iter().map(|missing| {
        let MissingReplica {
            group,
            workflows,
            reason,
        } = missing;
        ErrorDetail {
            text: format!("buffer group {group}, with {workflows}: {reason}"),
            value: json!(missing),
        }
    });
    if allow_partial || listing.missing.is_empty() {
        details.for_each(|detail| warn(&format!("the backup lacks {detail}")));
        return Ok(());
    }
    let message = "this node cannot back up all of the cluster buffer";
    Err(CommandError::new(ErrorCode::Control, message)
        .with_details(details.collect())
        .with_hint(
            "use a node that has these replicas, as listed by `hermod cluster status`. If no node \
             has them all, back up several with `--partial`, and restore with `--replicas-from`",
        ))
}

/// Copies each replica's checkpoint and segments, and then the Raft log that completes them.
pub(super) fn copy_replicas(
    listing: &ReplicaListing,
    hold: u64,
    data_dir: &Path,
    to: &Path,
) -> Result<(), CommandError> {
    if listing.replicas.is_empty() {
        return Ok(());
    }
    let (from, to) = (
        data_dir.join(CLUSTER_BUFFER_DIRECTORY),
        to.join(CLUSTER_BUFFER_DIRECTORY),
    );
    create_directory(&to)?;
    for replica in &listing.replicas {
        let (from, to) = (from.join(&replica.directory), to.join(&replica.directory));
        create_directory(&to)?;
        if let Some((name, contents)) = &replica.checkpoint {
            let contents = BASE64.decode(contents);
            let contents =
                contents.map_err(|error| CommandError::new(ErrorCode::Control, error))?;
            copy(&contents[..], &to.join(name), None)?;
        }
        for name in &replica.segments {
            let path = from.join(name);
            let segment = File::open(&path).map_err(io_failure(&path))?;
            copy(segment, &to.join(name), None)?;
            control::request_node(data_dir, &ControlRequest::ExtendHold { hold })?;
        }
        sync_directory(&to)?;
    }
    let raft_log: control::HeldRaftLog =
        super::request_hold(data_dir, &ControlRequest::HoldRaftLog { hold })?;
    let raft_dir = to.join(RAFT_LOG_DIRECTORY);
    copy_log(&raft_log.files, &from.join(RAFT_LOG_DIRECTORY), &raft_dir)?;
    sync_directory(&raft_dir)?;
    sync_directory(&to)
}
