//! Where a restore puts the SQLite file of the metadata store.

use std::{
    fs, io,
    path::{Component, Path, PathBuf},
};

use hermod_api::Code;
use hermod_storage::SqliteOptions;

use super::at;
use crate::{config::Config, data_dir, failure::Failure, shell};

/// SQLite's files beside a database. A leftover write-ahead log belongs to the database that was there.
const SUFFIXES: [&str; 3] = ["", "-wal", "-shm"];

/// The name of a restored file whose original place is taken.
const FALLBACK: &str = "hermod.db";

/// The SQLite file of a restore.
pub(super) struct SqliteTarget {
    /// Relative to the data directory if it is inside, else absolute.
    path: PathBuf,
    /// What `db_config.yaml` is to say.
    conn: String,
    /// The file that the backup names, if that still exists and is left alone.
    occupied: Option<PathBuf>,
}

impl SqliteTarget {
    /// Chooses the file for `config.db_conn`. `is_named` says that the operator has set that key, rather than the backup.
    ///
    /// # Errors
    /// The named file exists. A restore never overwrites a store: a running node may be using it.
    pub(super) fn choose(
        config: &Config,
        data_dir: &Path,
        is_named: bool,
    ) -> Result<Self, Failure> {
        let conn = config.store_conn();
        let options = SqliteOptions::parse(conn);
        let named = options
            .map_err(|error| Failure::new(Code::Configuration, error))?
            .path;
        let path = resolve(&data_dir.join(&named)).map_err(at(&named))?;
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
        if is_named {
            let aside = |file: &PathBuf| {
                format!(
                    "mv {} {}",
                    shell::word(file),
                    shell::word(&shell::free(file, "before"))
                )
            };
            let commands: Vec<_> = existing.iter().map(aside).collect();
            let message = format!("the SQLite database `{}` already exists", path.display());
            let hint = format!(
                "name another file with `--db-conn`, or stop whatever uses this one and put it aside: `{}`",
                commands.join(" && ")
            );
            return Err(Failure::new(Code::DirectoryUnusable, message).with_hint(hint));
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

    /// Gives a file outside the data directory to that directory's owner.
    pub(super) fn hand_over(&self, data_dir: &Path) -> Result<(), Failure> {
        if self.path.is_relative() {
            return Ok(());
        }
        files_of(&self.path)
            .try_for_each(|file| data_dir::hand_over(&file, data_dir).map_err(at(&file)))
    }

    /// Tells the operator if the file is not where the backup says.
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
            // A link to the directory that is being restored.
            resolved.pop();
            resolved.push(link);
        }
    }
    Ok(resolved)
}
