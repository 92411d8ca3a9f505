//! Where the SQLite file of the metadata store lies.

use std::{
    fs::DirBuilder,
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use hermod_api::Code;
use hermod_storage::{Sqlite, SqliteError, SqliteOptions};

use super::{STORE_FILE, unusable, wrong};
use crate::{config::Config, failure::Failure};

/// Returns where the file is, with a directory for it.
pub(super) fn options(config: &Config, directory: &Path) -> Result<SqliteOptions, Failure> {
    let mut options = SqliteOptions::parse(config.store_conn()).map_err(wrong)?;
    options.path = place(directory, &options.path);
    options.busy_timeout = config.sqlite_busy_timeout;
    make_parent(&options.path).map_err(|error| {
        let message = format!("directory of `{}`: {error}", options.path.display());
        Failure::new(Code::Store, message)
    })?;
    Ok(options)
}

/// Opens the file. One is made only where the data directory has worked with no store yet.
pub(super) async fn open(config: &Config, directory: &Path) -> Result<Sqlite, Failure> {
    let known = std::fs::read_to_string(directory.join(STORE_FILE)).ok();
    let mut options = options(config, directory)?;
    options.create = known.is_none();
    crate::protection::remember_sqlite_store(directory, &options.path);
    match Sqlite::open(options).await {
        Err(SqliteError::Missing { path }) => {
            let message = format!(
                "data directory `{}` belongs to the store `{}`, and at `{}` there is none, or an empty store",
                directory.display(),
                known.unwrap_or_default().trim(),
                path.display()
            );
            Err(Failure::new(Code::StoreMismatch, message))
        }
        opened => opened.map_err(unusable),
    }
}

/// A relative path counts from the data directory. A file that lies below the working directory and not there is used where it
/// is: earlier versions made it so.
pub(super) fn place(directory: &Path, path: &Path) -> PathBuf {
    let own = directory.join(path);
    if path.is_absolute() || own.exists() || !path.is_file() {
        return own;
    }
    let found = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    tracing::info!(
        path = %found.display(),
        "the metadata store lies below the working directory and not in the data directory; `db_conn` with this path finds it from everywhere"
    );
    found
}

fn make_parent(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => {
            DirBuilder::new().recursive(true).mode(0o700).create(parent)
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relative_path_counts_from_the_data_directory() {
        let directory = tempfile::tempdir().unwrap();
        let path = Path::new("meta/hermod.db");
        assert_eq!(place(directory.path(), path), directory.path().join(path));
        let absolute = Path::new("/srv/hermod.db");
        assert_eq!(place(directory.path(), absolute), absolute);
        // Cargo runs tests in the package's directory.
        let found = place(directory.path(), Path::new("Cargo.toml"));
        assert!(found.is_absolute() && found.is_file(), "{found:?}");
    }
}
