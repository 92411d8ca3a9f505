//! Sets aside a member's log and snapshots after the cluster has replaced entries that were
//! committed there (I6). The member is then rebuilt from the leader.
//!
//! A running member only leaves a marker. The files are moved when the store is next opened, which
//! can be repeated after a crash.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use super::{
    RaftError, RaftStore, codec,
    error::io_at,
    log::RaftLogStore,
    state_machine::sync_dir,
    type_config::{RaftLogId, RaftVote},
};

const MARKER: &str = "replaced";
const KEPT_PREFIX: &str = "conflict-";
const DISMISSED_EXTENSION: &str = "dismissed";

/// Returns the copies that no administrator has dismissed. Each is laid out like a data directory.
pub fn kept_copies(store: &RaftStore) -> Vec<PathBuf> {
    fs::read_dir(&store.node.options.dir)
        .into_iter()
        .flatten()
        .flatten()
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(KEPT_PREFIX))
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_none())
        .collect()
}

/// Renames a copy so that it is no longer listed, and returns its new path.
pub fn dismiss_kept_copy(path: &Path) -> io::Result<PathBuf> {
    let dismissed = path.with_extension(DISMISSED_EXTENSION);
    fs::rename(path, &dismissed)?;
    path.parent().map_or(Ok(()), sync_dir)?;
    Ok(dismissed)
}

#[derive(Serialize, Deserialize)]
struct ReplacementMarker {
    /// Names the copy.
    id: u64,
    vote: RaftVote,
    floor: RaftLogId,
}

/// Durably requests that the member restart empty, with this vote and vote floor.
pub(super) fn request(dir: &Path, vote: RaftVote, floor: RaftLogId) -> io::Result<()> {
    let marker = ReplacementMarker {
        id: rand::random(),
        vote,
        floor,
    };
    let unfinished = dir.join(format!("{MARKER}-{:016x}.unfinished", marker.id));

    let mut file = File::create(&unfinished)?;
    file.write_all(&codec::encode(&marker).map_err(io::Error::other)?)?;
    file.sync_all()?;
    fs::rename(unfinished, dir.join(MARKER))?;
    sync_dir(dir)
}

/// Opens the member's log, or an empty one if that was [requested](request).
pub(super) fn open_log(dir: &Path) -> Result<RaftLogStore, RaftError> {
    let log = RaftLogStore::open(&dir.join("log"))?;
    let path = dir.join(MARKER);
    let io_error = io_at(&path);
    let bytes = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(log),
        bytes => bytes.map_err(io_error)?,
    };
    let marker: ReplacementMarker = codec::decode(&bytes)
        .map_err(io::Error::other)
        .map_err(io_error)?;

    log.close();
    let copy = dir.join(format!("{KEPT_PREFIX}{:016x}", marker.id));
    move_files(dir, &copy).map_err(io_error)?;

    let log = RaftLogStore::open(&dir.join("log"))?;
    log.inherit(marker.vote, marker.floor)?;
    fs::remove_file(&path)
        .and_then(|()| sync_dir(dir))
        .map_err(io_error)?;
    tracing::error!(
        copy = %copy.display(),
        "the cluster has lost metadata changes that this node had committed; kept a copy of them, \
         and rebuilding this node's metadata from the leader. See `hermod cluster status`"
    );
    Ok(log)
}

fn move_files(dir: &Path, copy: &Path) -> io::Result<()> {
    let store = copy.join("store");
    fs::create_dir_all(&store)?;
    fs::copy(dir.join("identity"), store.join("identity"))?;
    File::open(store.join("identity"))?.sync_all()?;

    for name in ["snapshots", "log"] {
        if !store.join(name).try_exists()? {
            fs::rename(dir.join(name), store.join(name))?;
        }
    }
    [&store, copy, dir].into_iter().try_for_each(sync_dir)
}
