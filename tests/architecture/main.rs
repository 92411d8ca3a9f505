//! Enforces workspace conventions: allowed dependencies, a single dependency table, file names,
//! decision records, documentation pages and links, and a page for every error code.

mod dependencies;
mod docs;
mod imports;
mod layers;
mod sources;

use std::path::{Path, PathBuf};

/// Returns the repository root.
fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Recursively lists the files with the given extension, skipping build output and third-party
/// code.
fn find_files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut pending = vec![directory.to_path_buf()];
    while let Some(directory) = pending.pop() {
        let Ok(entries) = std::fs::read_dir(&directory) else {
            continue;
        };
        for entry in entries {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            let is_generated = ["target", "book", "data", "node_modules"].contains(&name.as_str());
            if path.is_symlink() || name.starts_with('.') {
                continue;
            }
            if path.is_dir() {
                if !is_generated {
                    pending.push(path);
                }
            } else if path.extension().is_some_and(|files| files == extension) {
                files.push(path);
            }
        }
    }
    files.sort();
    files
}

/// Reads a file as text.
fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Formats a path relative to the repository root.
fn relative_path(path: &Path) -> String {
    path.strip_prefix(root())
        .unwrap_or(path)
        .display()
        .to_string()
}

/// Panics with all findings at once, if there are any.
fn assert_no_findings(description: &str, findings: &[String]) {
    assert!(
        findings.is_empty(),
        "{description}:\n{}",
        findings.join("\n")
    );
}
