//! Tracks the identity of the database file, to detect that it was replaced or removed.

use std::{
    fs::Metadata,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use crate::{StoreError, StoreErrorKind};

/// Identifies a file independently of its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SqliteFileId {
    device: u64,
    inode: u64,
}

impl SqliteFileId {
    fn from_metadata(metadata: &Metadata) -> Self {
        Self {
            device: metadata.dev(),
            inode: metadata.ino(),
        }
    }
}

/// The path and identity of the database file when it was opened.
#[derive(Clone, Debug)]
pub(super) struct SqliteFileLocation {
    path: PathBuf,
    id: SqliteFileId,
}

impl SqliteFileLocation {
    pub(super) fn from_path(path: &Path) -> std::io::Result<Self> {
        let metadata = std::fs::metadata(path)?;
        Ok(Self {
            path: path.to_owned(),
            id: SqliteFileId::from_metadata(&metadata),
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Checks that the path still refers to the file that this process writes.
    pub(super) async fn ensure_not_replaced(&self) -> Result<(), StoreError> {
        let stopped = |reason: String| {
            let path = self.path.display();
            let message = format!("the database file `{path}` {reason} while it was in use");
            StoreError::new(StoreErrorKind::Stopped, message)
        };
        match tokio::fs::metadata(&self.path).await {
            Ok(metadata) if SqliteFileId::from_metadata(&metadata) == self.id => Ok(()),
            Ok(_) => Err(stopped("was replaced".to_owned())),
            Err(error) => Err(stopped("became inaccessible".to_owned()).with_source(error)),
        }
    }
}
