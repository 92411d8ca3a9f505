//! Access to files in the repository checkout.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// Returns the root of the checkout.
pub(crate) fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
}

/// Recursively lists the files under `directory` that have the given extension.
pub(crate) fn find_files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(find_files(&path, extension));
        } else if path.extension().is_some_and(|files| files == extension) {
            files.push(path);
        }
    }
    files.sort();
    files
}
