//! Locates and opens the SQLite file of the metadata store.

use std::{
    fs::DirBuilder,
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use hermod_api::ErrorCode;
use hermod_host::{config::NodeConfig, error::CommandError};
use hermod_storage::{SqliteOpenError, SqliteStore, SqliteStoreOptions};

use super::{EMPTY_STORE_HINT, STORE_FILE, config_error, store_error};

/// Returns the options for the file, and creates its parent directory.
pub(super) fn options(
    config: &NodeConfig,
    directory: &Path,
) -> Result<SqliteStoreOptions, CommandError> {
    let mut options = SqliteStoreOptions::parse(config.store_conn()).map_err(config_error)?;
    options.path = resolve_path(directory, &options.path);
    options.busy_timeout = config.sqlite_busy_timeout;
    create_parent_dir(&options.path).map_err(|error| {
        let message = format!("directory of `{}`: {error}", options.path.display());
        CommandError::new(ErrorCode::Store, message)
    })?;
    Ok(options)
}

/// Opens the file. Creates one only if the data directory has never used a store.
pub(super) async fn open(
    config: &NodeConfig,
    directory: &Path,
) -> Result<SqliteStore, CommandError> {
    let recorded = std::fs::read_to_string(directory.join(STORE_FILE)).ok();
    let mut options = options(config, directory)?;
    options.create = recorded.is_none();
    hermod_host::process::protection::remember_sqlite_store(directory, &options.path);
    match SqliteStore::open(options).await {
        Err(SqliteOpenError::Missing { path }) => {
            let message = format!(
                "data directory `{}` belongs to store `{}`, but the store at `{}` is missing or empty",
                directory.display(),
                recorded.unwrap_or_default().trim(),
                path.display()
            );
            Err(CommandError::new(ErrorCode::StoreMismatch, message).with_hint(EMPTY_STORE_HINT))
        }
        opened => opened.map_err(store_error),
    }
}

/// Resolves a relative path against the data directory. A file that exists only under the working
/// directory, where earlier versions created it, is used in place.
pub(super) fn resolve_path(directory: &Path, path: &Path) -> PathBuf {
    let in_data_dir = directory.join(path);
    if path.is_absolute() || in_data_dir.exists() || !path.is_file() {
        return in_data_dir;
    }
    let resolved = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    tracing::info!(
        path = %resolved.display(),
        "the metadata store is under the working directory, not the data directory; set \
         `db_conn` to this path to start from any directory"
    );
    resolved
}

fn create_parent_dir(path: &Path) -> io::Result<()> {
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
    fn resolves_relative_path_against_data_directory() {
        let directory = tempfile::tempdir().unwrap();
        let path = Path::new("meta/hermod.db");
        assert_eq!(
            resolve_path(directory.path(), path),
            directory.path().join(path)
        );
        let absolute = Path::new("/srv/hermod.db");
        assert_eq!(resolve_path(directory.path(), absolute), absolute);
        // Cargo runs tests in the package's directory.
        let resolved = resolve_path(directory.path(), Path::new("Cargo.toml"));
        assert!(resolved.is_absolute() && resolved.is_file(), "{resolved:?}");
    }
}
