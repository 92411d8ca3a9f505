//! What the commands that work on a data directory need to know about the cluster buffer.

use std::{
    fs,
    path::{Path, PathBuf},
};

use clap::Args;
use hermod_api::{ErrorCode, platform::BufferGroupStatus};
use hermod_host::config::StoreType;
use hermod_host::{
    admin::control::{self, ControlRequest},
    console::output,
    data_dir::CLUSTER_BUFFER_DIRECTORY,
    error::CommandError,
};
use hermod_platform::{
    buffer_rebuild::{self, ReplicaSources},
    buffer_records::{name_workflows, placed_workflows},
};
use hermod_replication::RAFT_LOG_DIRECTORY;
use hermod_storage::StoreArchive;
use serde::Deserialize;

use super::stored_metadata;

/// Options of the commands that create a new cluster.
#[derive(Args)]
pub(super) struct ReplicaSourceArgs {
    /// Also use cluster buffer replicas from this backup or stopped node's data directory. Each
    /// group uses its most recent replica (repeatable)
    #[arg(long, value_name = "DIR")]
    replicas_from: Vec<PathBuf>,
    /// Continue even if some workflows' cluster buffer data is missing. They lose their backlog and
    /// dead letters
    #[arg(long)]
    partial: bool,
}

impl ReplicaSourceArgs {
    /// Carries the cluster buffer over from `origin` and the other sources to `data_dir`, and then
    /// calls `create_store` with the archive that matches it.
    pub(super) fn carry_over(
        &self,
        (origin, data_dir): (&Path, &Path),
        db_type: &StoreType,
        archive: &mut StoreArchive,
        create_store: impl FnOnce(&mut StoreArchive) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let mut directories = vec![origin.join(CLUSTER_BUFFER_DIRECTORY)];
        for directory in &self.replicas_from {
            directories.push(find_replicas(directory)?);
            self.check_newer_workflows(directory, data_dir, archive)?;
        }
        let sources = ReplicaSources {
            directories,
            allow_missing: self.partial,
        };
        let task = buffer_rebuild::rebuild(data_dir, db_type, &sources, archive);
        let rebuilt = control::runtime()?.block_on(task)?;
        if let Err(error) = create_store(archive) {
            rebuilt.undo(data_dir)?;
            return Err(error);
        }
        for reason in &rebuilt.unreadable {
            warn(&format!("skipped a replica of {reason}"));
        }
        if !rebuilt.emptied.is_empty() {
            let workflows = name_workflows(&rebuilt.emptied);
            warn(&format!("lost the backlog and dead letters of {workflows}"));
        }
        if !rebuilt.kept.is_empty() {
            output::line(format!(
                "the cluster buffer keeps the data of {}, except for messages that had reached \
                 only other nodes",
                name_workflows(&rebuilt.kept)
            ));
        }
        if let Some(previous) = &rebuilt.previous {
            let previous = previous.display();
            output::line(format!("the previous replicas were moved to {previous}"));
        }
        Ok(())
    }

    /// Fails if `source` has the data of workflows that were created after the archive's metadata,
    /// which would be left behind (I3).
    fn check_newer_workflows(
        &self,
        source: &Path,
        data_dir: &Path,
        archive: &StoreArchive,
    ) -> Result<(), CommandError> {
        let name = source.display();
        let metadata = stored_metadata::read(source, data_dir).unwrap_or_else(|error| {
            warn(&format!(
                "cannot check `{name}` for newer workflows: {error:#}"
            ));
            None
        });
        let newer = metadata.filter(|metadata| metadata.revision() > archive.state.revision());
        let mut unknown = newer.as_ref().map_or_default(placed_workflows);
        let known = placed_workflows(&archive.state);
        unknown.retain(|workflow| !known.contains(workflow));
        if unknown.is_empty() {
            return Ok(());
        }
        let workflows = name_workflows(&unknown);
        if self.partial {
            warn(&format!(
                "leaving behind the data of {workflows} in `{name}`"
            ));
            return Ok(());
        }
        let message =
            format!("`{name}` has newer metadata, and the data of {workflows} would be lost");
        Err(CommandError::new(ErrorCode::DirectoryUnusable, message).with_hint(
            "recover or restore from that directory instead, or use `--partial` to continue without \
             that data; nothing was changed",
        ))
    }
}

/// Accepts a data directory, a backup, or the cluster buffer's own directory.
fn find_replicas(directory: &Path) -> Result<PathBuf, CommandError> {
    let mut candidates = [directory.join(CLUSTER_BUFFER_DIRECTORY), directory.into()].into_iter();
    let found = candidates.find(|candidate| candidate.join(RAFT_LOG_DIRECTORY).is_dir());
    found.ok_or_else(|| {
        let message = format!(
            "`{}` contains no replicas of the cluster buffer",
            directory.display()
        );
        CommandError::new(ErrorCode::DirectoryUnusable, message)
            .with_hint("pass a backup or a data directory to `--replicas-from`")
    })
}

/// Prints a warning to standard error.
pub(super) fn warn(text: &str) {
    output::error_line(format!("warning: {text}"));
}

/// Returns the directories of the replicas in a data directory that hold data.
pub(super) fn replica_directories(data_dir: &Path) -> Vec<PathBuf> {
    let list = |directory: &Path, prefix: &str| -> Vec<PathBuf> {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let matching =
            entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
        matching.map(|entry| entry.path()).collect()
    };
    let mut directories = list(&data_dir.join(CLUSTER_BUFFER_DIRECTORY), "group-");
    directories.retain(|directory| !list(directory, "segment-").is_empty());
    directories.sort();
    directories
}

/// The buffer groups, as a running node reports them.
#[derive(Default, Deserialize)]
pub(super) struct ReportedGroups {
    node: String,
    groups: Vec<BufferGroupStatus>,
}

impl ReportedGroups {
    /// Asks the node on a data directory. One without a metadata store, or of an older version, has
    /// no groups and rejects the request.
    pub(super) fn request(data_dir: &Path) -> Self {
        let response = control::request_node(data_dir, &ControlRequest::BufferGroups);
        let parsed = response.map(serde_json::from_value);
        parsed.ok().and_then(Result::ok).unwrap_or_default()
    }

    /// Returns all workflows in the cluster buffer.
    pub(super) fn workflows(self) -> Vec<String> {
        let groups = self.groups.into_iter();
        groups.flat_map(|group| group.workflows).collect()
    }

    /// Returns the workflows in the groups that the node does not lead.
    pub(super) fn workflows_led_elsewhere(mut self) -> Vec<String> {
        let node = Some(&self.node);
        self.groups.retain(|group| group.leader.as_ref() != node);
        self.workflows()
    }
}
