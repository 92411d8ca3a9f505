//! Shared by the file connectors: I/O errors that include the path, and directory syncing.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use hermod_sdk::{
    ConnectorError, ErrorKind,
    access::{FileAccess, check_path},
};

/// Wraps an I/O error with the action and the path.
pub fn error(action: &str, path: &Path, source: io::Error) -> ConnectorError {
    let kind = match source.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            ErrorKind::ACTION_REQUIRED
        }
        _ => ErrorKind::Unavailable,
    };
    ConnectorError::new(kind, format!("cannot {action} `{}`", path.display())).with_source(source)
}

/// Denies access to the node's own files (I10).
pub fn check_access(path: &Path, access: FileAccess) -> Result<(), ConnectorError> {
    check_path(path, access).map_err(|source| error("use", path, source))
}

/// Opens a file for reading, unless it is one of the node's own files (I10).
pub fn open(path: &Path) -> io::Result<File> {
    check_path(path, FileAccess::Read)?;
    File::open(path)
}

/// Returns the directory that contains `path`.
pub fn parent(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}

/// Makes a directory's entries durable.
pub fn sync_directory(path: &Path) -> Result<(), ConnectorError> {
    File::open(path)
        .and_then(|directory| directory.sync_all())
        .map_err(|source| error("sync the directory", path, source))
}

/// Durably creates a directory and any missing ancestors.
pub fn create_directories(path: &Path) -> Result<(), ConnectorError> {
    let missing: Vec<PathBuf> = path
        .ancestors()
        .take_while(|path| !path.as_os_str().is_empty() && !path.exists())
        .map(Path::to_path_buf)
        .collect();
    for path in missing.iter().rev() {
        check_access(path, FileAccess::Write)?;
        match fs::create_dir(path) {
            Err(source) if source.kind() != io::ErrorKind::AlreadyExists => {
                return Err(error("create the directory", path, source));
            }
            _ => sync_directory(parent(path))?,
        }
    }
    Ok(())
}

/// Returns `path` with `suffix` appended to its name.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}
