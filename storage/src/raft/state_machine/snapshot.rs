//! Snapshot files: a magic number, a checksum, and the applied state.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
};

use serde::{Deserialize, Serialize};

use super::StateMachineData;
use crate::raft::{
    RaftError,
    codec::{self, RaftCodecError},
    error::io_at,
    type_config::{RaftLogId, RaftMembership, RaftSnapshotMeta, next_index},
};

const MAGIC: &[u8; 4] = b"HMSN";
const HEADER_BYTES: usize = 8;
const SUFFIX: &str = ".snapshot";
const UNFINISHED_SUFFIX: &str = ".unfinished";
const CORRUPT_SUFFIX: &str = ".damaged";
/// Keep the latest snapshot, plus one as a fallback in case it is corrupt and the log still reaches
/// back far enough.
const RETAINED_SNAPSHOTS: usize = 2;

/// Error returned when a snapshot cannot be written or is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RaftSnapshotError {
    #[error("`{}`: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
    #[error("the file is truncated or not a snapshot")]
    Header,
    #[error("checksum mismatch")]
    Checksum,
    #[error("the snapshot does not match its metadata")]
    MetaMismatch,
    #[error(transparent)]
    Codec(#[from] RaftCodecError),
}

impl RaftSnapshotError {
    /// Returns whether the error is caused by a lack of disk space.
    pub(crate) fn is_disk_full(&self) -> bool {
        use io::ErrorKind::{QuotaExceeded, StorageFull};
        matches!(self, Self::Io { source, .. } if matches!(source.kind(), StorageFull | QuotaExceeded))
    }
}

/// What a snapshot file says about itself, before the state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SnapshotFileMeta {
    last_log_id: Option<RaftLogId>,
    last_membership: RaftMembership,
    /// Tells files of the same state apart, whose bytes may differ.
    pub(crate) id: String,
}

impl SnapshotFileMeta {
    /// Reads the start of a snapshot file.
    pub(crate) fn of(file: &[u8]) -> Result<Self, RaftSnapshotError> {
        let body = file.get(HEADER_BYTES..).ok_or(RaftSnapshotError::Header)?;
        Ok(codec::decode_start(body)?.0)
    }

    pub(crate) fn to_raft(&self) -> RaftSnapshotMeta {
        RaftSnapshotMeta {
            last_log_id: self.last_log_id,
            last_membership: self.last_membership.clone(),
        }
    }
}

/// The snapshots in a directory.
#[derive(Debug)]
pub(crate) struct RaftSnapshotStore {
    dir: PathBuf,
    current: Mutex<Option<CurrentSnapshot>>,
}

#[derive(Clone, Debug)]
struct CurrentSnapshot {
    meta: RaftSnapshotMeta,
    path: PathBuf,
}

impl RaftSnapshotStore {
    /// Loads the latest valid snapshot and quarantines corrupt ones.
    pub(crate) fn open(dir: &Path) -> Result<(Self, Option<StateMachineData>), RaftError> {
        let io_error = io_at(dir);
        fs::create_dir_all(dir).map_err(io_error)?;
        let mut paths = Vec::new();
        for file in fs::read_dir(dir).map_err(io_error)? {
            let path = file.map_err(io_error)?.path();
            let name = path.to_string_lossy();
            if name.ends_with(UNFINISHED_SUFFIX) {
                fs::remove_file(&path).map_err(io_error)?;
            } else if name.ends_with(SUFFIX) {
                paths.push(path);
            }
        }
        paths.sort_unstable();
        let mut latest = None;
        for path in paths.into_iter().rev() {
            match read(&path).and_then(|bytes| parse(&bytes)) {
                Ok((meta, data)) => {
                    latest = Some((CurrentSnapshot { meta, path }, data));
                    break;
                }
                Err(RaftSnapshotError::Io { path, source }) => {
                    return Err(RaftError::Io { path, source });
                }
                Err(RaftSnapshotError::Codec(error @ RaftCodecError::Newer { .. })) => {
                    return Err(RaftError::malformed(path.display(), error));
                }
                // I6: a corrupt snapshot is reported and kept for inspection, but never served.
                Err(error) => {
                    tracing::error!(path = %path.display(), %error, "a snapshot is corrupt");
                    let mut quarantine_path = path.clone().into_os_string();
                    quarantine_path.push(CORRUPT_SUFFIX);
                    fs::rename(&path, quarantine_path).map_err(io_error)?;
                }
            }
        }
        let (current, data) = latest.unzip();
        let snapshots = Self {
            dir: dir.into(),
            current: Mutex::new(current),
        };
        Ok((snapshots, data))
    }

    /// Writes a snapshot. It is durable on return.
    pub(crate) fn build(
        &self,
        data: &StateMachineData,
    ) -> Result<(RaftSnapshotMeta, Vec<u8>), RaftSnapshotError> {
        let next = next_index(data.applied.as_ref());
        let meta = SnapshotFileMeta {
            last_log_id: data.applied,
            last_membership: data.membership.clone(),
            id: format!("{next}-{:016x}", rand::random::<u64>()),
        };
        let bytes = encode_file(&meta, data)?;
        self.write(meta.to_raft(), &bytes)?;
        Ok((meta.to_raft(), bytes))
    }

    /// Verifies and writes a snapshot received from another node. It is durable on return.
    pub(crate) fn install(
        &self,
        meta: &RaftSnapshotMeta,
        bytes: &[u8],
    ) -> Result<StateMachineData, RaftSnapshotError> {
        let (stored_meta, data) = parse(bytes)?;
        let matches_meta =
            data.applied == meta.last_log_id && data.membership == meta.last_membership;
        if stored_meta != *meta || !matches_meta {
            return Err(RaftSnapshotError::MetaMismatch);
        }
        self.write(stored_meta, bytes)?;
        Ok(data)
    }

    /// Reads the latest snapshot.
    pub(crate) fn current(&self) -> Result<Option<(RaftSnapshotMeta, Vec<u8>)>, RaftSnapshotError> {
        let Some(CurrentSnapshot { meta, path }) = self.lock().clone() else {
            return Ok(None);
        };
        let bytes = read(&path)?;
        // I6: never send a corrupt snapshot to another node.
        verified_body(&bytes)?;
        Ok(Some((meta, bytes)))
    }

    fn write(&self, meta: RaftSnapshotMeta, bytes: &[u8]) -> Result<(), RaftSnapshotError> {
        // Serialize writes: a build may still be running when another node's snapshot arrives.
        let mut current = self.lock();
        let next = next_index(meta.last_log_id.as_ref());
        let name = format!("{next:020}-{:016x}{SUFFIX}", rand::random::<u64>());
        let path = self.dir.join(&name);
        let temp_path = self.dir.join(format!("{name}{UNFINISHED_SUFFIX}"));
        let io_error = |source| RaftSnapshotError::Io {
            path: path.clone(),
            source,
        };
        let written = File::create(&temp_path).and_then(|mut file| {
            file.write_all(bytes)?;
            file.sync_all()
        });
        if let Err(source) = written {
            // I7: this file is never synced again. Removing it frees the space it took on a full
            // disk.
            if let Err(error) = fs::remove_file(&temp_path) {
                tracing::warn!(path = %temp_path.display(), %error, "could not remove an unfinished snapshot");
            }
            return Err(io_error(source));
        }
        fs::rename(&temp_path, &path).map_err(io_error)?;
        sync_dir(&self.dir).map_err(io_error)?;
        if current
            .as_ref()
            .is_none_or(|current| current.meta.last_log_id <= meta.last_log_id)
        {
            *current = Some(CurrentSnapshot { meta, path });
        }
        self.remove_old();
        Ok(())
    }

    /// Removes all but the latest snapshots.
    fn remove_old(&self) {
        let Ok(files) = fs::read_dir(&self.dir) else {
            return;
        };
        let mut paths: Vec<PathBuf> = files
            .filter_map(|file| Some(file.ok()?.path()))
            .filter(|path| path.to_string_lossy().ends_with(SUFFIX))
            .collect();
        paths.sort_unstable();
        paths.truncate(paths.len().saturating_sub(RETAINED_SNAPSHOTS));
        for path in paths {
            if let Err(error) = fs::remove_file(&path) {
                tracing::warn!(path = %path.display(), %error, "could not remove an old snapshot");
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<CurrentSnapshot>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Syncs a directory, which makes a rename durable.
pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

fn read(path: &Path) -> Result<Vec<u8>, RaftSnapshotError> {
    fs::read(path).map_err(|source| RaftSnapshotError::Io {
        path: path.into(),
        source,
    })
}

fn encode_file(
    meta: &SnapshotFileMeta,
    data: &StateMachineData,
) -> Result<Vec<u8>, RaftSnapshotError> {
    let body = codec::encode(&(meta, data))?;
    let mut bytes = Vec::with_capacity(HEADER_BYTES + body.len());
    bytes.extend_from_slice(MAGIC);
    bytes.extend_from_slice(&crc32fast::hash(&body).to_le_bytes());
    bytes.extend_from_slice(&body);
    Ok(bytes)
}

/// Verifies a file's header and checksum, and returns its body.
fn verified_body(bytes: &[u8]) -> Result<&[u8], RaftSnapshotError> {
    let (header, body) = bytes
        .split_at_checked(HEADER_BYTES)
        .ok_or(RaftSnapshotError::Header)?;
    let (magic, checksum) = header.split_at(MAGIC.len());
    if magic != MAGIC {
        return Err(RaftSnapshotError::Header);
    }
    if checksum != crc32fast::hash(body).to_le_bytes() {
        return Err(RaftSnapshotError::Checksum);
    }
    Ok(body)
}

fn parse(bytes: &[u8]) -> Result<(RaftSnapshotMeta, StateMachineData), RaftSnapshotError> {
    let (meta, data): (SnapshotFileMeta, StateMachineData) = codec::decode(verified_body(bytes)?)?;
    Ok((meta.to_raft(), data))
}
