//! The data directory: its exclusive lock and its format version.

mod owner;
pub mod reserve;
pub mod staging;

use std::{
    fs::{self, DirBuilder, File, OpenOptions, Permissions},
    io::{self, Read, Write},
    os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
};

use hermod_api::ErrorCode;
use rustix::fs::{FlockOperation, flock};

use crate::error::CommandError;
pub use owner::chown_like;

/// Version of the directory layout that this build reads and writes.
const FORMAT: u32 = 1;

/// Name of the lock file, which contains the owner's process ID.
pub(crate) const LOCK: &str = "LOCK";

/// Name of the file that contains the layout version.
pub(crate) const FORMAT_FILE: &str = "FORMAT";

/// The subdirectory of the data directory that holds this node's replicas.
pub const CLUSTER_BUFFER_DIRECTORY: &str = "cluster-buffer";

/// A data directory locked by this process.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    // The lock is released when the file is closed, however the process exits.
    lock: File,
}

/// An error opening the data directory.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// The directory does not exist.
    #[error("data directory `{}` does not exist", .path.display())]
    Missing {
        /// The directory.
        path: PathBuf,
    },
    /// Another process holds the lock.
    #[error("data directory `{}` is in use by {holder}", .path.display())]
    Locked {
        /// The directory.
        path: PathBuf,
        /// The lock holder, if known.
        holder: String,
    },
    /// The layout version is newer than this build supports.
    #[error("data directory `{}` has format {found}, but this version supports only up to {FORMAT}", .path.display())]
    Newer {
        /// The directory.
        path: PathBuf,
        /// The version found.
        found: u32,
    },
    /// An I/O operation on the directory failed.
    #[error("cannot use data directory `{}`: {action}: {source}", .path.display())]
    Unusable {
        /// The directory.
        path: PathBuf,
        /// The operation that failed.
        action: &'static str,
        /// The underlying error.
        source: io::Error,
    },
}

impl From<DataDirError> for CommandError {
    fn from(error: DataDirError) -> Self {
        let code = match &error {
            DataDirError::Unusable { source, .. } if is_out_of_space(source) => {
                return disk_full(error);
            }
            DataDirError::Missing { .. } => {
                return Self::new(ErrorCode::DirectoryUnusable, error)
                    .with_hint("pass the node's data directory with `--data-dir`");
            }
            DataDirError::Locked { .. } => ErrorCode::DirectoryLocked,
            DataDirError::Newer { .. } => ErrorCode::DirectoryNewer,
            DataDirError::Unusable { .. } => ErrorCode::DirectoryUnusable,
        };
        Self::new(code, error)
    }
}

impl DataDir {
    /// Locks a data directory, creating it if necessary.
    pub fn create(path: &Path) -> Result<Self, DataDirError> {
        let failed_while = |action| move |source| unusable(path, action, source);
        if !path.exists() {
            let mut builder = DirBuilder::new();
            builder
                .recursive(true)
                .mode(0o700)
                .create(path)
                .map_err(failed_while("creating it"))?;
        }
        Self::open(path)
    }

    /// Locks an existing data directory.
    pub fn open(path: &Path) -> Result<Self, DataDirError> {
        let failed_while = |action| move |source| unusable(path, action, source);
        if matches!(path.try_exists(), Ok(false)) {
            let path = path.to_owned();
            return Err(DataDirError::Missing { path });
        }
        let mut lock = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(path.join(LOCK))
            .map_err(failed_while("opening LOCK"))?;
        match flock(&lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(rustix::io::Errno::WOULDBLOCK) => {
                let holder = describe_holder(&mut lock);
                return Err(DataDirError::Locked {
                    path: path.to_owned(),
                    holder,
                });
            }
            Err(errno) => return Err(failed_while("locking LOCK")(errno.into())),
        }
        ensure_format(path)?;
        match write_pid(&lock) {
            // I8: the process ID only improves an error message, so a full disk must not prevent
            // startup.
            Err(error) if !is_out_of_space(&error) => {
                return Err(failed_while("writing LOCK")(error));
            }
            _ => {}
        }
        Ok(Self {
            path: path.to_owned(),
            lock,
        })
    }

    /// Returns the write-ahead log directory.
    pub fn log(&self) -> PathBuf {
        log_dir(&self.path)
    }

    /// Returns the path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn lock_file(&self) -> &File {
        &self.lock
    }
}

/// Returns the write-ahead log directory within a data directory.
pub fn log_dir(path: &Path) -> PathBuf {
    path.join("log")
}

/// Returns the metadata store directory within a data directory. It holds a Raft member's identity,
/// log and snapshots.
pub fn store_dir(path: &Path) -> PathBuf {
    path.join("store")
}

/// Returns the Raft log directory within a data directory.
pub fn store_log_dir(path: &Path) -> PathBuf {
    store_dir(path).join("log")
}

impl Drop for DataDir {
    /// Unlocks explicitly. A child process being spawned shares the descriptor until it calls
    /// `exec`, so closing the file would not release the lock.
    fn drop(&mut self) {
        if let Err(error) = flock(&self.lock, FlockOperation::Unlock) {
            tracing::warn!(%error, "cannot unlock the data directory; it stays locked until this process exits");
        }
    }
}

fn unusable(path: &Path, action: &'static str, source: io::Error) -> DataDirError {
    DataDirError::Unusable {
        path: path.to_owned(),
        action,
        source,
    }
}

fn describe_holder(lock: &mut File) -> String {
    let mut text = String::new();
    let read = lock.read_to_string(&mut text);
    match (read, text.trim().parse::<u32>()) {
        (Ok(_), Ok(pid)) => format!("process {pid}"),
        _ => "another process".to_owned(),
    }
}

/// Writes the process ID. Overwrites before truncating, so that the file keeps its disk block.
fn write_pid(lock: &File) -> io::Result<()> {
    let line = format!("{}\n", std::process::id());
    lock.write_all_at(line.as_bytes(), 0)?;
    lock.set_len(line.len() as u64)
}

/// Returns whether an error means that the disk or the user's quota is full.
pub fn is_out_of_space(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// I8: a full disk is not a configuration error. The process exits with 1, so that its service
/// manager restarts it.
fn disk_full(cause: impl std::fmt::Display) -> CommandError {
    CommandError::new(ErrorCode::Full, format!("the disk is full: {cause}")).with_hint(
        "free up space on the file system of the data directory, without deleting anything \
         inside that directory, then restart the node",
    )
}

/// Reports a file that cannot be read or written.
pub fn file_failure(path: &Path, error: &io::Error) -> CommandError {
    let message = format!("`{}`: {error}", path.display());
    if is_out_of_space(error) {
        return disk_full(message);
    }
    CommandError::new(ErrorCode::DirectoryUnusable, message)
}

/// Attributes a storage error to a full disk if the disk is full. SQLite, for example, only reports
/// a generic I/O error.
pub fn attribute_to_full_disk(directory: &Path, failure: CommandError) -> CommandError {
    let may_need_space = matches!(
        failure.code,
        ErrorCode::Store | ErrorCode::Log | ErrorCode::Control
    );
    if may_need_space && failure.hint.is_none() && reserve::is_disk_full(directory) {
        return disk_full(failure.message);
    }
    failure
}

/// Checks the format version of a directory that is only inspected. A directory without a version,
/// such as a copy of a log, passes.
pub fn check(path: &Path) -> Result<(), DataDirError> {
    read_format(path).map(drop)
}

/// Checks the format version, or writes it if the directory is new.
fn ensure_format(path: &Path) -> Result<(), DataDirError> {
    if read_format(path)? {
        return Ok(());
    }
    let failed_while = |action| move |source| unusable(path, action, source);
    // The version is written before the log is created, so a log without one is of unknown origin.
    if log_dir(path).exists() {
        let source = io::Error::new(
            io::ErrorKind::NotFound,
            "the file is missing although a log exists",
        );
        return Err(failed_while("reading FORMAT")(source));
    }
    write_line(path, FORMAT_FILE, &FORMAT.to_string()).map_err(failed_while("writing FORMAT"))
}

/// Validates the format version, and returns whether there is one.
fn read_format(path: &Path) -> Result<bool, DataDirError> {
    let failed_while = |action| move |source| unusable(path, action, source);
    match fs::read_to_string(path.join(FORMAT_FILE)) {
        Ok(text) => match text.trim().parse::<u32>() {
            Ok(version) if version > FORMAT => Err(DataDirError::Newer {
                path: path.to_owned(),
                found: version,
            }),
            Ok(_) => Ok(true),
            Err(error) => {
                let source = io::Error::new(io::ErrorKind::InvalidData, error);
                Err(failed_while("reading FORMAT")(source))
            }
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(failed_while("reading FORMAT")(error)),
    }
}

/// Atomically replaces a file in `directory` with a single line: a crash leaves either the new
/// contents or the old.
///
/// # Durability
/// The file and its directory entry are synced on return.
pub fn write_line(directory: &Path, name: &str, line: &str) -> io::Result<()> {
    let temporary = directory.join(format!("{name}.new"));
    let mut file = File::create(&temporary)?;
    file.set_permissions(Permissions::from_mode(0o600))?;
    if let Err(error) = writeln!(file, "{line}").and_then(|()| file.sync_all()) {
        // Report the original error, not a cleanup failure.
        drop(fs::remove_file(&temporary));
        return Err(error);
    }
    let destination = directory.join(name);
    fs::rename(&temporary, &destination)?;
    sync_parent(&destination)
}

/// Syncs the parent directory, making the directory entry of `path` durable.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = path
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty());
    File::open(parent.unwrap_or(Path::new(".")))?.sync_all()
}

/// Creates a file that only its owner can access. Fails if it exists.
pub fn create_private(path: &Path) -> io::Result<File> {
    OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn creates_directory_owner_only_and_locks_it() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("a/data");
        let locked = DataDir::create(&path).unwrap();
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o700
        );
        let error = DataDir::open(&path).unwrap_err().to_string();
        assert!(
            error.contains(&format!("process {}", std::process::id())),
            "{error}"
        );
        drop(locked);
        DataDir::open(&path).unwrap();
    }

    #[test]
    fn rejects_newer_or_unreadable_format_without_changing_it() {
        let root = tempfile::tempdir().unwrap();
        let file = root.path().join(FORMAT_FILE);
        fs::write(&file, "2\n").unwrap();
        let error = DataDir::create(root.path()).unwrap_err();
        assert!(
            matches!(error, DataDirError::Newer { found: 2, .. }),
            "{error}"
        );
        assert_eq!(fs::read_to_string(&file).unwrap(), "2\n");
        fs::write(&file, "x").unwrap();
        let error = DataDir::create(root.path()).unwrap_err();
        assert!(matches!(error, DataDirError::Unusable { .. }), "{error}");
    }

    #[test]
    fn rejects_log_without_format_file() {
        let root = tempfile::tempdir().unwrap();
        drop(DataDir::create(root.path()).unwrap());
        fs::create_dir(log_dir(root.path())).unwrap();
        fs::remove_file(root.path().join(FORMAT_FILE)).unwrap();
        let error = DataDir::create(root.path()).unwrap_err();
        assert!(matches!(error, DataDirError::Unusable { .. }), "{error}");
        assert!(!root.path().join(FORMAT_FILE).exists());
        check(root.path()).unwrap();
    }

    #[test]
    fn open_does_not_create_missing_directory() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("missing");
        assert!(matches!(
            DataDir::open(&path),
            Err(DataDirError::Missing { .. })
        ));
        assert!(!path.exists());
    }
}
