//! Reads the metadata in a backup, or in the data directory of a stopped node.

use std::{
    fs::{self, File},
    io::BufReader,
    path::Path,
};

use hermod_host::{admin::control, console::shell, data_dir::store_dir};
use hermod_storage::{MetadataState, RaftStore, StoreArchive};

/// The name of the metadata archive in a backup.
pub(super) const BACKUP_ARCHIVE: &str = "store.ndjson";

/// Returns the metadata in `directory`, or `None` if it has none. A Raft store can only be read by
/// copying it, which is done in `scratch_dir`.
pub(super) fn read(directory: &Path, scratch_dir: &Path) -> anyhow::Result<Option<MetadataState>> {
    let store = store_dir(directory);
    if !store.is_dir() {
        let Ok(file) = File::open(directory.join(BACKUP_ARCHIVE)) else {
            return Ok(None);
        };
        return Ok(Some(StoreArchive::read(BufReader::new(file))?.state));
    }
    let scratch = shell::unused_path(&store_dir(scratch_dir), "partial");
    fs::create_dir(&scratch)?;
    let (recovered, mut metadata) = (scratch.join("recovered"), None);
    let runtime = control::runtime().map_err(|error| anyhow::anyhow!(error.message))?;
    let read = runtime.block_on(async {
        RaftStore::recover(&store, &recovered).await?;
        let capture = |state: MetadataState| Ok(metadata.insert(state).clone());
        RaftStore::rewrite(&recovered, &scratch.join("copy"), capture).await
    });
    fs::remove_dir_all(&scratch)?;
    read?;
    Ok(metadata)
}
