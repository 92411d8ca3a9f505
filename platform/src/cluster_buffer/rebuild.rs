//! Carries the cluster buffer over to a new single-node cluster, after a restore, a recovery or an
//! import of the metadata store.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use hermod_api::ErrorCode;
use hermod_host::config::{StoreKind, StoreType};
use hermod_host::{
    console::shell,
    data_dir::{self, CLUSTER_BUFFER_DIRECTORY, file_failure},
    error::{CommandError, ErrorDetail},
};
use hermod_replication::{GroupId, ReplicaHostBuilder, ReplicationError, StoredReplica};
use hermod_storage::{MetadataState, ObjectKey, ObjectKind, StoreArchive, StoreObject};
use serde_json::json;

use super::{group_of, records::GroupRecord};
use crate::base::{
    buffer_records::{self, GROUP_PREFIX, REPLICA_PREFIX, WORKFLOW_PREFIX, name_workflows},
    identity,
};

/// Where the data of the cluster buffer comes from.
pub struct ReplicaSources {
    /// Directories with the layout of `cluster-buffer`. They need not exist.
    pub directories: Vec<PathBuf>,
    /// Whether workflows may lose their data if no directory has it.
    pub allow_missing: bool,
}

/// The result of a rebuild, which is in place in the data directory.
#[derive(Default)]
pub struct RebuiltBuffer {
    /// The workflows whose data was carried over.
    pub kept: Vec<String>,
    /// The workflows that start without their data.
    pub emptied: Vec<String>,
    /// Why replicas were passed over.
    pub unreadable: Vec<String>,
    /// Where the data directory's own replicas were moved.
    pub previous: Option<PathBuf>,
    /// The new directory, if one was built.
    current: Option<PathBuf>,
}

impl RebuiltBuffer {
    /// Puts the previous replicas back, because the store that matches the new ones was not created.
    pub fn undo(self, data_dir: &Path) -> Result<(), CommandError> {
        let directory = data_dir.join(CLUSTER_BUFFER_DIRECTORY);
        let removed = self.current.map_or(Ok(()), fs::remove_dir_all);
        let put_back = |previous| fs::rename(previous, &directory);
        removed
            .and_then(|()| self.previous.map_or(Ok(()), put_back))
            .and_then(|()| data_dir::sync_parent(&directory))
            .map_err(|error| file_failure(&directory, &error))
    }
}

/// Replaces the data directory's replicas with the most recent one of each group, and updates the
/// archive to match. The store must then be created from that archive.
///
/// # Errors
/// Unless that is allowed, fails without changing anything if a workflow would lose its data (I3).
pub async fn rebuild(
    data_dir: &Path,
    db_type: &StoreType,
    sources: &ReplicaSources,
    archive: &mut StoreArchive,
) -> Result<RebuiltBuffer, CommandError> {
    let mut report = RebuiltBuffer::default();
    if *db_type != StoreKind::Raft {
        // Otherwise, creating the store fails if the archive has such workflows.
        if sources.allow_missing {
            report.emptied = buffer_records::placed_workflows(&archive.state);
            remove_records(archive, &[WORKFLOW_PREFIX, GROUP_PREFIX, REPLICA_PREFIX]);
        }
        return Ok(report);
    }
    if buffer_records::with_prefix(&archive.state, GROUP_PREFIX).is_empty() {
        return Ok(report);
    }
    let replicas = choose_replicas(&archive.state, sources, &mut report);
    if !report.emptied.is_empty() && !sources.allow_missing {
        return Err(missing_replicas(&report));
    }
    let directory = data_dir.join(CLUSTER_BUFFER_DIRECTORY);
    let staged = shell::unused_path(&directory, "partial");
    let node = match identity::node_id(data_dir) {
        Some(node) => node,
        None => identity::register_start(data_dir, None)?.node,
    };
    let groups = build(&staged, node, &replicas).await.map_err(|error| {
        // It holds nothing that is not in the originals.
        drop(fs::remove_dir_all(&staged));
        CommandError::new(ErrorCode::DirectoryUnusable, error)
    })?;
    report.previous = activate(&staged, &directory, data_dir)
        .map_err(|error| file_failure(&directory, &error))?;
    report.current = Some(directory);
    remove_records(archive, &[GROUP_PREFIX, REPLICA_PREFIX]);
    let (now_ms, version) = (archive.state.now_ms(), archive.state.revision());
    for (number, record) in groups {
        archive.replace(StoreObject {
            key: ObjectKey::new(ObjectKind::Setting, format!("{GROUP_PREFIX}{number}")),
            version,
            created_ms: now_ms,
            changed_ms: now_ms,
            document: json!(record).to_string().into(),
        });
    }
    Ok(report)
}

/// Returns the most recent replica of each group that has workflows, by group number.
fn choose_replicas(
    state: &MetadataState,
    sources: &ReplicaSources,
    report: &mut RebuiltBuffer,
) -> BTreeMap<usize, StoredReplica> {
    let mut workflows: BTreeMap<usize, Vec<String>> = BTreeMap::new();
    for workflow in buffer_records::placed_workflows(state) {
        let number = group_of(&workflow);
        workflows.entry(number).or_default().push(workflow);
    }
    let mut chosen = BTreeMap::new();
    for (number, workflows) in workflows {
        // A group that has not been founded holds nothing.
        let Some(id) = group_id(state, number) else {
            continue;
        };
        let mut candidates = Vec::new();
        for directory in &sources.directories {
            match StoredReplica::find(directory, id) {
                Ok(replica) => candidates.extend(replica),
                Err(error) => (report.unreadable).push(format!("buffer group {number}: {error}")),
            }
        }
        if let Some(replica) = StoredReplica::most_recent(candidates) {
            chosen.insert(number, replica);
            report.kept.extend(workflows);
        } else {
            report.emptied.extend(workflows);
        }
    }
    chosen
}

fn group_id(state: &MetadataState, number: usize) -> Option<GroupId> {
    let key = ObjectKey::new(ObjectKind::Setting, format!("{GROUP_PREFIX}{number}"));
    let record: GroupRecord = serde_json::from_slice(&state.get(&key)?.document).ok()?;
    Some(record.id)
}

fn missing_replicas(report: &RebuiltBuffer) -> CommandError {
    let message = format!(
        "no intact replica of the cluster buffer was found for {}",
        name_workflows(&report.emptied)
    );
    let details = report.unreadable.iter().map(|text| ErrorDetail {
        text: text.clone(),
        value: json!({"message": text}),
    });
    CommandError::new(ErrorCode::DirectoryUnusable, message)
        .with_details(details.collect())
        .with_hint(
            "add the data directory or a backup of another node with `--replicas-from DIR`, or use \
             `--partial` to continue without their backlog and dead letters; nothing was changed",
        )
}

async fn build(
    directory: &Path,
    node: u64,
    replicas: &BTreeMap<usize, StoredReplica>,
) -> Result<Vec<(usize, GroupRecord)>, ReplicationError> {
    let builder = ReplicaHostBuilder::create(directory, node)?;
    let mut groups = Vec::new();
    for (number, replica) in replicas {
        let record = GroupRecord {
            id: builder.add_group(replica).await?,
            founders: vec![builder.member()],
            revision: None,
        };
        groups.push((*number, record));
    }
    builder.finish()?;
    Ok(groups)
}

/// Moves a finished directory into place, and returns where the previous one is kept.
fn activate(staged: &Path, directory: &Path, data_dir: &Path) -> std::io::Result<Option<PathBuf>> {
    data_dir::chown_like(staged, data_dir)?;
    let previous = directory
        .exists()
        .then(|| shell::unused_path(directory, "before"));
    if let Some(previous) = &previous {
        fs::rename(directory, previous)?;
    }
    fs::rename(staged, directory)?;
    data_dir::sync_parent(directory)?;
    Ok(previous)
}

fn remove_records(archive: &mut StoreArchive, prefixes: &[&str]) {
    for prefix in prefixes {
        for record in buffer_records::with_prefix(&archive.state, prefix) {
            archive.remove(&record.key);
        }
    }
}
