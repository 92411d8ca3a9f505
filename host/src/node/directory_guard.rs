//! Ends the process when its data directory has been moved, deleted or replaced.
//!
//! The process exits as if it were killed. An orderly shutdown would write checkpoints and remove
//! files by path, and so change the new directory.
//!
//! The logs ask for a check before they use a path or acknowledge a write (I1). A thread also checks
//! as soon as the directory's entries change, which stops the other writers, and an idle node.

mod pinned_path;
mod watch;

use std::{
    fs::File,
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak},
    thread,
    time::Duration,
};

use hermod_api::ErrorCode;
use hermod_wal::internal::{DiskObserver, observe_disks};

use crate::{
    config::LogFormat,
    console::logging,
    data_dir::{DataDir, FORMAT_FILE, LOCK, file_failure, log_dir, store_log_dir},
    error::CommandError,
};
use pinned_path::PinnedPath;
use watch::DirectoryWatch;

/// The longest time between checks. The kernel does not report changes to the directory's ancestors,
/// or those made on another machine.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The directory of the node that this process runs.
static GUARDED: Mutex<Option<Arc<GuardedDirectory>>> = Mutex::new(None);

/// Guards a data directory until it is dropped.
#[must_use = "the directory is guarded only while this value exists"]
pub struct DirectoryGuard(Arc<GuardedDirectory>);

impl DirectoryGuard {
    /// Starts guarding the directory and its log, which need not exist yet.
    pub fn start(directory: &DataDir, log_format: LogFormat) -> Result<Self, CommandError> {
        let failed = |error| file_failure(directory.path(), &error);
        let guarded = GuardedDirectory::new(directory, log_format).map_err(failed)?;
        let guard = Self(Arc::new(guarded));
        *installed() = Some(guard.0.clone());
        observe_disks(&LogObserver);

        let watch = DirectoryWatch::new(directory.path())
            .inspect_err(|error| tracing::debug!(%error, "cannot watch the data directory"))
            .ok();
        let guarded = Arc::downgrade(&guard.0);
        thread::Builder::new()
            .name("directory-guard".to_owned())
            .spawn(move || keep_checking(&guarded, watch.as_ref()))
            .map_err(failed)?;
        Ok(guard)
    }

    /// Also guards the files or directories of the metadata store. Only the first call has an effect.
    pub fn add_store(&self, paths: &[PathBuf]) {
        let pinned = paths.iter().map(|path| PinnedPath::new(path));
        self.0.store.get_or_init(|| pinned.collect());
        self.0.check();
    }

    /// Checks the directory now. A disk that hangs does not hold up the caller.
    pub async fn check(&self) {
        let guarded = self.0.clone();
        let check = tokio::task::spawn_blocking(move || guarded.check());
        drop(tokio::time::timeout(CHECK_INTERVAL, check).await);
    }
}

impl Drop for DirectoryGuard {
    fn drop(&mut self) {
        installed().take_if(|guarded| Arc::ptr_eq(guarded, &self.0));
    }
}

fn installed() -> MutexGuard<'static, Option<Arc<GuardedDirectory>>> {
    GUARDED.lock().unwrap_or_else(PoisonError::into_inner)
}

struct LogObserver;

impl DiskObserver for LogObserver {
    fn check_directory(&self) {
        let guarded = installed().clone();
        if let Some(guarded) = guarded {
            guarded.check();
        }
    }

    fn segment_deleted(&self, dir: &Path) {
        let guarded = installed().clone();
        if let Some(guarded) = guarded.filter(|guarded| guarded.keeps_segments_in(dir)) {
            guarded.exit(dir);
        }
    }
}

struct GuardedDirectory {
    path: PathBuf,
    lock: PinnedPath,
    /// What the lock file contains. Copying a directory over this one changes that, but no inode.
    lock_contents: LockContents,
    /// The directory itself, and the other files that every node has.
    layout: [PinnedPath; 3],
    store: OnceLock<Vec<PinnedPath>>,
    /// Some FUSE file systems report every file as having no links.
    has_link_counts: bool,
    log_format: LogFormat,
}

/// Enough for any process ID, padded with zeros.
type LockContents = [u8; 16];

impl GuardedDirectory {
    fn new(directory: &DataDir, log_format: LogFormat) -> io::Result<Self> {
        let lock = directory.lock_file().try_clone()?;
        let path = directory.path();
        Ok(Self {
            path: path.to_owned(),
            lock_contents: read_lock(&lock)?,
            has_link_counts: lock.metadata()?.nlink() > 0,
            lock: PinnedPath::with_file(&path.join(LOCK), lock)?,
            layout: [
                PinnedPath::new(path),
                PinnedPath::new(&path.join(FORMAT_FILE)),
                PinnedPath::new(&directory.log().join(LOCK)),
            ],
            store: OnceLock::new(),
            log_format,
        })
    }

    /// Returns whether only someone else can have deleted a segment in `dir` that is being written.
    /// The node itself removes other logs while they are open, such as its copy of a remote buffer.
    fn keeps_segments_in(&self, dir: &Path) -> bool {
        self.has_link_counts && (dir == log_dir(&self.path) || dir == store_log_dir(&self.path))
    }

    fn check(&self) {
        if let Some(path) = self.find_replaced() {
            self.exit(path);
        }
    }

    fn find_replaced(&self) -> Option<&Path> {
        let store = self.store.get().into_iter().flatten();
        self.layout
            .iter()
            .chain([&self.lock])
            .chain(store)
            .find(|pinned| pinned.is_replaced())
            .or_else(|| self.is_lock_overwritten().then_some(&self.lock))
            .map(PinnedPath::path)
    }

    fn is_lock_overwritten(&self) -> bool {
        self.lock.file().is_some_and(|file| {
            read_lock(file).is_ok_and(|contents| contents != self.lock_contents)
        })
    }

    /// Ends the process, unless the node has stopped and is free to remove its own files.
    fn exit(&self, replaced: &Path) {
        // The mutex stays locked until the process has ended, so every log stops at its next check.
        let current = installed();
        if current
            .as_deref()
            .is_none_or(|current| !std::ptr::eq(current, self))
        {
            return;
        }

        let message = format!(
            "data directory `{}` was moved, deleted or replaced while the node was running: `{}` \
             is no longer what the node opened",
            self.path.display(),
            replaced.display()
        );
        let failure = CommandError::new(ErrorCode::DirectoryUnusable, message).with_hint(
            "put the directory that the node should use in place, then start the node again",
        );
        let failure = logging::log_fatal(self.log_format, failure);
        if !failure.logged {
            logging::error_line(failure.to_string());
        }
        drop(logging::FlushOnExit);
        std::process::exit(failure.exit().code().into());
    }
}

fn read_lock(file: &File) -> io::Result<LockContents> {
    let mut contents = LockContents::default();
    file.read_at(&mut contents, 0).map(|_| contents)
}

fn keep_checking(guarded: &Weak<GuardedDirectory>, watch: Option<&DirectoryWatch>) {
    loop {
        let change = watch.and_then(|watch| watch.wait(CHECK_INTERVAL).ok());
        if change.is_none() {
            thread::sleep(CHECK_INTERVAL);
        }

        let Some(guarded) = guarded.upgrade() else {
            return;
        };
        match change.flatten() {
            Some(overwritten) => guarded.exit(&guarded.path.join(overwritten)),
            None => guarded.check(),
        }
    }
}
