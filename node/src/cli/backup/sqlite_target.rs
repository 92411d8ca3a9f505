//! Chooses where a restore puts the SQLite file of the metadata store.

use std::{
    fs, io,
    path::{Component, Path, PathBuf},
};

use hermod_api::ErrorCode;
use hermod_host::{config::NodeConfig, console::shell, data_dir, error::CommandError};
use hermod_storage::SqliteStoreOptions;

use super::io_failure;

/// Suffixes of a SQLite database and its sidecar files. A leftover write-ahead log belongs to the
/// previous database.
const SUFFIXES: [&str; 3] = ["", "-wal", "-shm"];

/// File name to use if the original path is occupied.
const FALLBACK: &str = "hermod.db";

/// The destination of a restored SQLite file.
pub(super) struct SqliteTarget {
    /// Relative to the data directory if it is inside, else absolute.
    path: PathBuf,
    /// The connection string to write to `db_config.yaml`.
    conn: String,
    /// The file named in the backup, if it still exists and is left untouched.
    occupied: Option<PathBuf>,
}

impl SqliteTarget {
    /// Chooses the file for `config.db_conn`. `is_explicit` is true if the operator set that key
    /// and false if it came from the backup.
    ///
    /// # Errors
    /// Fails if an explicitly configured file exists. A restore never overwrites a store, because a
    /// running node may be using it.
    pub(super) fn choose(
        config: &NodeConfig,
        data_dir: &Path,
        is_explicit: bool,
    ) -> Result<Self, CommandError> {
        let conn = config.store_conn();
        let options = SqliteStoreOptions::parse(conn);
        let configured = options
            .map_err(|error| CommandError::new(ErrorCode::Configuration, error))?
            .path;
        let path = resolve(&data_dir.join(&configured)).map_err(io_failure(&configured))?;
        let target = |path: &Path, conn: &str| Self {
            path: path.to_owned(),
            conn: conn.to_owned(),
            occupied: None,
        };
        if let Ok(inside) = path.strip_prefix(data_dir) {
            return Ok(target(inside, conn));
        }
        let existing: Vec<_> = files_of(&path).filter(|file| file.exists()).collect();
        if existing.is_empty() {
            return Ok(target(&path, conn));
        }
        if is_explicit {
            let move_command = |file: &PathBuf| {
                format!(
                    "mv {} {}",
                    shell::quote(file),
                    shell::quote(&shell::unused_path(file, "before"))
                )
            };
            let commands: Vec<_> = existing.iter().map(move_command).collect();
            let message = format!("the SQLite database `{}` already exists", path.display());
            let hint = format!(
                "choose another file with `--db-conn`, or stop the process that uses this one and move it: `{}`",
                commands.join(" && ")
            );
            return Err(CommandError::new(ErrorCode::DirectoryUnusable, message).with_hint(hint));
        }
        Ok(Self {
            occupied: Some(path),
            ..target(Path::new(FALLBACK), FALLBACK)
        })
    }

    /// Returns where the file is written while the data directory is still `partial`.
    pub(super) fn staged_in(&self, partial: &Path) -> PathBuf {
        partial.join(&self.path)
    }

    /// Returns the `db_conn` of the restored node.
    pub(super) fn conn(&self) -> &str {
        &self.conn
    }

    /// Changes the owner of a file outside the data directory to the owner of that directory.
    pub(super) fn chown_like(&self, data_dir: &Path) -> Result<(), CommandError> {
        if self.path.is_relative() {
            return Ok(());
        }
        files_of(&self.path)
            .try_for_each(|file| data_dir::chown_like(&file, data_dir).map_err(io_failure(&file)))
    }

    /// Returns a notice for the operator if the file was not restored to its original path.
    pub(super) fn notice(self) -> Option<String> {
        Some(format!(
            "`{}` still exists and was not touched. The metadata of the backup is in `{FALLBACK}` in the data directory: \
             start the node without `db_conn`, or it uses the existing file instead",
            self.occupied?.display()
        ))
    }
}

fn files_of(database: &Path) -> impl Iterator<Item = PathBuf> {
    SUFFIXES.into_iter().map(move |suffix| {
        let mut name = database.as_os_str().to_owned();
        name.push(suffix);
        PathBuf::from(name)
    })
}

/// Like `fs::canonicalize`, for a path whose last components may not exist yet.
pub(super) fn resolve(path: &Path) -> io::Result<PathBuf> {
    let mut resolved = PathBuf::new();
    for component in std::path::absolute(path)?.components() {
        if component == Component::ParentDir {
            resolved.pop();
            continue;
        }
        resolved.push(component);
        if let Ok(real) = fs::canonicalize(&resolved) {
            resolved = real;
        } else if let Ok(link) = fs::read_link(&resolved) {
            // A symlink to the directory that is being restored.
            resolved.pop();
            resolved.push(link);
        }
    }
    Ok(resolved)
}
