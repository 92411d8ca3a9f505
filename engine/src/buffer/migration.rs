//! Moves everything that one log holds for a workflow to another log.
//!
//! The destination copies the data and records a digest of what it copied. The source then removes
//! its data only if that digest still matches, and only after that is the copy used. So a migration
//! can be interrupted at any point, and the data is never in use in both logs.

use async_trait::async_trait;
use bytes::Bytes;
use hermod_wal::{Batch, Log, LogReadLimit, LogStreamInfo, ReadVisibility, Seq};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::orphaned;
use crate::storage::{
    keys,
    log::{DataLog, LogError},
};

/// Approximate size of one read and one write (I9).
const CHUNK_BYTES: usize = 1 << 20;

/// What a log holds for one workflow, excluding orphaned buffers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkflowManifest {
    streams: Vec<StreamRange>,
    registers: Vec<(String, Bytes)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct StreamRange {
    name: String,
    first: u64,
    next: u64,
}

/// Reason why a migration failed. It can be repeated.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MigrationError {
    /// The workflow's previous owner is unreachable, or its data is unreadable or in use.
    #[error("{0}")]
    Source(String),
    /// A log rejected a write.
    #[error(transparent)]
    Log(#[from] LogError),
}

/// The log from which a workflow's data is moved, usually on another node.
#[async_trait]
pub trait MigrationSource: Send + Sync {
    /// See [`Engine::export_manifest`](crate::Engine::export_manifest).
    async fn manifest(&self) -> Result<WorkflowManifest, MigrationError>;

    /// See [`Engine::export_records`](crate::Engine::export_records).
    async fn records(&self, stream: &str, from: u64) -> Result<Vec<Bytes>, MigrationError>;

    /// See [`Engine::remove_exported`](crate::Engine::remove_exported).
    async fn remove(&self, digest: [u8; 32]) -> Result<(), MigrationError>;
}

impl WorkflowManifest {
    pub(crate) fn read(log: &Log, workflow: &str) -> Self {
        let streams = workflow_streams(log, workflow).into_iter();
        let streams = streams.map(|stream| StreamRange {
            name: stream.name,
            first: stream.first.0,
            next: stream.next.0,
        });
        let buffer = orphaned::stream_of(log, workflow);
        let row_schemas = buffer.map(|(name, _)| keys::row_schemas(&name));
        let mut registers = log.registers("");
        registers.retain(|(name, _)| {
            keys::scope_of(name) == Some(workflow)
                || row_schemas
                    .as_ref()
                    .is_some_and(|prefix| name.starts_with(prefix))
        });
        Self {
            streams: streams.collect(),
            registers,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn digest(&self) -> [u8; 32] {
        Sha256::digest(serde_json::to_vec(self).unwrap_or_default()).into()
    }
}

/// Returns a workflow's streams, without the buffers that were orphaned.
fn workflow_streams(log: &Log, workflow: &str) -> Vec<LogStreamInfo> {
    let orphans: Vec<String> = orphaned::backlogs(log)
        .into_iter()
        .filter(|backlog| backlog.workflow == workflow && backlog.is_orphaned())
        .map(|backlog| backlog.stream)
        .collect();
    let mut streams = log.streams();
    streams.retain(|stream| {
        keys::scope_of(&stream.name) == Some(workflow)
            && !orphans
                .iter()
                .any(|orphan| stream.name == *orphan || keys::accompanies(&stream.name, orphan))
    });
    streams
}

/// Adds to `batch` the removal of everything in a workflow's manifest.
pub(crate) fn remove_workflow(log: &Log, workflow: &str, batch: &mut Batch) {
    for stream in workflow_streams(log, workflow) {
        batch.remove(stream.id);
    }
    for (name, _) in WorkflowManifest::read(log, workflow).registers {
        batch.unset(&name);
    }
    batch.reserved();
}

/// Reads about one chunk of a stream's records. Blocks on disk I/O.
pub(crate) fn read_records(log: &Log, name: &str, from: u64) -> Result<Vec<Bytes>, MigrationError> {
    // I6: damaged records are never skipped.
    let unreadable = |reason: &dyn std::fmt::Display| {
        MigrationError::Source(format!("cannot read `{name}` at {from}: {reason}"))
    };
    let stream = log
        .find_stream(name)
        .ok_or_else(|| unreadable(&"it no longer exists"))?;
    let limit = LogReadLimit {
        records: usize::MAX,
        bytes: CHUNK_BYTES,
    };
    let records = log.read(stream, Seq(from), limit, ReadVisibility::Durable);
    let records = records.map_err(|error| unreadable(&error))?;
    Ok(records.into_iter().map(|record| record.payload).collect())
}

/// Moves a workflow's data into `destination`, and marks it as imported.
pub(crate) async fn import(
    destination: &DataLog,
    workflow: &str,
    source: Option<&dyn MigrationSource>,
) -> Result<(), MigrationError> {
    let (log, digest_key) = (destination.log(), keys::import_digest(workflow));
    let manifest = match source {
        Some(source) => source.manifest().await?,
        None => WorkflowManifest::default(),
    };
    let (digest, copied) = (manifest.digest(), log.register(&digest_key));
    // If the source has nothing, a complete copy is what it removed in an earlier attempt.
    if !copied.is_some_and(|copied| manifest.is_empty() || *copied == digest) {
        if !WorkflowManifest::read(log, workflow).is_empty() {
            destination
                .write(|batch| remove_workflow(log, workflow, batch))
                .await?;
        }
        if let Some(source) = source.filter(|_| !manifest.is_empty()) {
            copy(destination, &manifest, source).await?;
            destination
                .write(|batch| batch.set(&digest_key, &digest))
                .await?;
        }
    }
    if let Some(source) = source.filter(|_| !manifest.is_empty()) {
        source.remove(digest).await?;
    }
    let finish = destination.write(|batch| {
        batch.unset(&digest_key);
        batch.set(&keys::imported(workflow), &[]);
    });
    Ok(finish.await?)
}

async fn copy(
    destination: &DataLog,
    manifest: &WorkflowManifest,
    source: &dyn MigrationSource,
) -> Result<(), MigrationError> {
    for StreamRange { name, first, next } in &manifest.streams {
        let stream = destination.log().stream(name).map_err(LogError::from)?;
        destination
            .write(|batch| batch.start_at(stream, Seq(*first)))
            .await?;
        let mut position = *first;
        while position < *next {
            let records = source.records(name, position).await?;
            if records.is_empty() {
                let reason = format!("`{name}` ends at {position} instead of {next}");
                return Err(MigrationError::Source(reason));
            }
            let append = destination.write(|batch| {
                for record in &records {
                    batch.append(stream, record);
                }
            });
            append.await?;
            position += records.len() as u64;
        }
    }
    // A register holds at most 64 KiB.
    for registers in manifest.registers.chunks(CHUNK_BYTES >> 16) {
        let set = destination.write(|batch| {
            for (name, value) in registers {
                batch.set(name, value);
            }
        });
        set.await?;
    }
    Ok(())
}
