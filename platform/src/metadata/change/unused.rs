//! Replaces a store in which nothing was stored yet with the one that the configuration names.

use hermod_host::config::StoreKind;
use hermod_host::{
    config::{NodeConfig, database},
    console::shell,
    data_dir::{DataDir, store_dir},
    error::CommandError,
};
use hermod_storage::{MetadataState, ObjectKey, ObjectKind, ObjectRange};

use super::{NodeMetadata, export, install, render_settings, sqlite, with_store};
use crate::base::cluster_runtime::ClusterRuntime;

/// The kinds of objects that a node stores by itself. Only a user can change a setting, and a user is
/// an object too.
const HOUSEKEEPING_KINDS: [ObjectKind; 3] =
    [ObjectKind::Worker, ObjectKind::Setting, ObjectKind::Backlog];

/// The setting with the setup link. Without it, the next start prints a new one.
const SETUP_SETTING: &str = ".setup";

/// Moves the data directory to the configured store, if that is empty and the directory's own store
/// is local and unused. In every other case nothing changes, and opening the configured store reports
/// the mismatch.
pub(super) async fn replace(config: &NodeConfig, directory: &DataDir, runtime: &ClusterRuntime) {
    let Some(recorded) = database::recorded(directory.path()) else {
        return;
    };
    let previous = with_store(config, recorded);
    let is_local = match previous.db_type.kind() {
        Some(StoreKind::Raft) => store_dir(directory.path()).exists(),
        kind => kind == Some(StoreKind::Sqlite),
    };
    let is_alone = config.cluster_listen.is_none() && config.platform_url.is_empty();
    if !is_local || !is_alone || render_settings(&previous) == render_settings(config) {
        return;
    }

    let from = previous.db_type.to_string();
    let to = config.db_type.to_string();
    match move_if_unused(&previous, config, directory, runtime).await {
        Ok(true) => tracing::info!(from, to, "replaced a metadata store that was still unused"),
        Ok(false) => {}
        Err(error) => tracing::warn!(
            from,
            to,
            error = error.message,
            "cannot replace the data directory's metadata store"
        ),
    }
}

async fn move_if_unused(
    previous: &NodeConfig,
    target: &NodeConfig,
    directory: &DataDir,
    runtime: &ClusterRuntime,
) -> Result<bool, CommandError> {
    let name = target.node_name();
    let source = NodeMetadata::open(previous, directory, &name, runtime.clone()).await?;

    let moved = async {
        let mut archive = export(&source, previous, directory).await?;
        if !is_unused(&archive.state) {
            return Ok(false);
        }
        archive.remove(&ObjectKey::new(ObjectKind::Setting, SETUP_SETTING));
        install(&source, &archive, target, directory).await?;
        Ok(true)
    }
    .await;

    source.close().await;
    if matches!(moved, Ok(true)) {
        set_aside(previous, directory);
    }
    moved
}

/// Renames the replaced store. It has the same ID as the new one, so a start with the old settings
/// would otherwise open it, and run no workflows.
fn set_aside(previous: &NodeConfig, directory: &DataDir) {
    let path = if previous.db_type == StoreKind::Raft {
        store_dir(directory.path())
    } else if let Ok(options) = sqlite::options(previous, directory.path()) {
        options.path
    } else {
        return;
    };

    if let Err(error) = std::fs::rename(&path, shell::unused_path(&path, "unused")) {
        tracing::warn!(path = %path.display(), %error, "cannot rename the replaced metadata store");
    }
}

fn is_unused(state: &MetadataState) -> bool {
    ObjectKind::ALL
        .iter()
        .filter(|kind| !HOUSEKEEPING_KINDS.contains(kind))
        .all(|kind| state.list(&ObjectRange::all(*kind)).is_empty())
}
