//! Tells whether a path still leads to the same file.

use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::OnceLock,
};

/// A path that must keep leading to the file or directory that it first led to.
pub(super) struct PinnedPath {
    path: PathBuf,
    original: OnceLock<OpenedFile>,
}

impl PinnedPath {
    /// Pins what is at `path`, or else what the first check finds there.
    pub(super) fn new(path: &Path) -> Self {
        let pinned = Self {
            path: absolute(path),
            original: OnceLock::new(),
        };
        pinned.pin();
        pinned
    }

    /// Pins a file that was opened through `path`.
    pub(super) fn with_file(path: &Path, file: File) -> io::Result<Self> {
        Ok(Self {
            path: absolute(path),
            original: OpenedFile::new(file)?.into(),
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn file(&self) -> Option<&File> {
        self.original.get().map(|original| &original.file)
    }

    /// An I/O error is no evidence, and is left to the logs to report.
    pub(super) fn is_replaced(&self) -> bool {
        let Some(original) = self.original.get() else {
            self.pin();
            return false;
        };

        match fs::metadata(&self.path) {
            Ok(current) => original.differs_from(identity(&current)),
            Err(error) => matches!(
                error.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
            ),
        }
    }

    fn pin(&self) {
        // Closing any other kind of descriptor would release SQLite's locks on the file.
        let opened = File::options()
            .read(true)
            .custom_flags(libc::O_PATH)
            .open(&self.path);
        if let Ok(original) = opened.and_then(OpenedFile::new) {
            self.original.get_or_init(|| original);
        }
    }
}

struct OpenedFile {
    /// Held open, so that its inode number is not reused.
    file: File,
    identity: FileIdentity,
}

impl OpenedFile {
    fn new(file: File) -> io::Result<Self> {
        let identity = identity(&file.metadata()?);
        Ok(Self { file, identity })
    }

    /// An overlay file system may renumber a file, so a difference is confirmed with the open one.
    fn differs_from(&self, other: FileIdentity) -> bool {
        other != self.identity
            && !self
                .file
                .metadata()
                .is_ok_and(|current| identity(&current) == other)
    }
}

/// The device and inode numbers.
type FileIdentity = (u64, u64);

fn identity(metadata: &Metadata) -> FileIdentity {
    (metadata.dev(), metadata.ino())
}

/// A relative path would follow the working directory when that is moved, but the next start would
/// not. It stays relative if the user may not search the working directory's ancestors.
fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path)
        .ok()
        .filter(|absolute| absolute.try_exists().is_ok())
        .unwrap_or_else(|| path.to_owned())
}
