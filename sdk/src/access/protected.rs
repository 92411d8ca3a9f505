//! The node's own files and environment variables, which are off limits to every workflow (I10).

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::{PoisonError, RwLock},
};

use super::real_path::{is_process_entry, real_path};
use crate::{Secret, secret::SecretReference};

static INSTALLED: RwLock<Option<ProtectedResources>> = RwLock::new(None);

/// How a workflow uses a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileAccess {
    /// The workflow only reads the file.
    Read,
    /// The workflow creates or modifies the file.
    Write,
}

/// The files and environment variables that belong to the node.
#[derive(Clone, Debug, Default)]
pub struct ProtectedResources {
    paths: Vec<ProtectedPath>,
    variables: BTreeSet<String>,
    layout: Option<DataLayout>,
}

/// The names that a node uses in its data directory.
#[derive(Clone, Copy, Debug)]
struct DataLayout {
    is_data_directory: fn(&Path) -> bool,
    directories: &'static [&'static str],
    files: &'static [&'static str],
}

impl DataLayout {
    fn contains(&self, path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default();
        let is_reserved = self
            .directories
            .iter()
            .any(|protected_name| name == *protected_name)
            || (self.files.iter()).any(|protected_name| {
                name == *protected_name || is_sidecar(name, protected_name.as_ref())
            });
        is_reserved && path.parent().is_some_and(self.is_data_directory)
    }
}

fn is_sidecar(name: &OsStr, protected_name: &OsStr) -> bool {
    let suffix = name
        .as_encoded_bytes()
        .strip_prefix(protected_name.as_encoded_bytes());
    matches!(suffix, Some([b'.' | b'-', ..]))
}

#[derive(Clone, Debug)]
struct ProtectedPath {
    path: PathBuf,
    scope: PathScope,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PathScope {
    /// The file, or the directory and everything below it.
    Exact,
    /// Like `Exact`, but only writes are denied.
    ReadOnly,
    /// Like `Exact`, plus siblings named `NAME.SUFFIX` or `NAME-SUFFIX`.
    WithSidecars,
    /// Files in the directory that have one of these extensions.
    Extensions(&'static [&'static str]),
}

impl ProtectedResources {
    /// Protects a file, or a directory and everything below it. It need not exist yet.
    pub fn add_path(&mut self, path: impl Into<PathBuf>) {
        self.add(path.into(), PathScope::Exact);
    }

    /// Protects a public file, such as a certificate, from being changed.
    pub fn add_read_only_path(&mut self, path: impl Into<PathBuf>) {
        self.add(path.into(), PathScope::ReadOnly);
    }

    /// Protects a file and its sidecars, such as `NAME-wal` and `NAME.new`.
    pub fn add_path_with_sidecars(&mut self, path: impl Into<PathBuf>) {
        self.add(path.into(), PathScope::WithSidecars);
    }

    /// Protects the files of a directory that have one of these extensions.
    pub fn add_files_in(&mut self, directory: impl Into<PathBuf>, extensions: &'static [&str]) {
        self.add(directory.into(), PathScope::Extensions(extensions));
    }

    /// Protects these directories, and these files with their sidecars, in every directory
    /// recognized as a data directory, such as that of another node on this host or a backup.
    pub fn add_data_layout(
        &mut self,
        is_data_directory: fn(&Path) -> bool,
        directories: &'static [&str],
        files: &'static [&str],
    ) {
        self.layout = Some(DataLayout {
            is_data_directory,
            directories,
            files,
        });
    }

    /// Protects an environment variable.
    pub fn add_variable(&mut self, name: impl Into<String>) {
        self.variables.insert(name.into());
    }

    /// Protects the file or variable that one of the node's own secrets refers to.
    pub fn add_secret(&mut self, secret: &Secret) {
        match secret.reference() {
            Some(SecretReference::Variable(name)) => self.add_variable(name),
            Some(SecretReference::File(path)) => self.add_path(path),
            None => {}
        }
    }

    /// Applies the protection to the whole process, replacing any earlier one.
    pub fn install(self) {
        *INSTALLED.write().unwrap_or_else(PoisonError::into_inner) = Some(self);
    }

    /// Extends the installed protection, if any.
    pub fn extend_installed(add: impl FnOnce(&mut Self)) {
        let mut installed = INSTALLED.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(installed) = installed.as_mut() {
            add(installed);
        }
    }

    fn add(&mut self, path: PathBuf, scope: PathScope) {
        self.paths.push(ProtectedPath { path, scope });
    }

    fn covers(&self, path: &Path, access: FileAccess) -> bool {
        let path = real_path(path);
        if is_process_entry(&path) {
            // A shell passes `<(command)` and standard input as such a pipe.
            let target = fs::read_link(&path).unwrap_or_default();
            return !target.to_string_lossy().starts_with("pipe:");
        }
        let in_layout =
            |layout: DataLayout| path.ancestors().any(|ancestor| layout.contains(ancestor));
        if self.layout.is_some_and(in_layout) {
            return true;
        }
        // Comparing inodes also catches hard links and bind mounts.
        let inodes: Vec<Inode> = path.ancestors().filter_map(inode).collect();
        let mut protected = self.paths.iter();
        protected.any(|protected| protected.covers(&path, &inodes, access))
    }
}

impl ProtectedPath {
    fn covers(&self, path: &Path, inodes: &[Inode], access: FileAccess) -> bool {
        let contains = |protected: &Path| match inode(protected) {
            Some(inode) => inodes.contains(&inode),
            None => access == FileAccess::Write && path.starts_with(real_path(protected)),
        };
        match self.scope {
            PathScope::ReadOnly if access == FileAccess::Read => false,
            PathScope::Exact | PathScope::ReadOnly => {
                contains(&self.path) || path.ancestors().any(|ancestor| self.is_named(ancestor))
            }
            PathScope::WithSidecars => {
                let matches = |ancestor| self.is_named(ancestor) || self.has_sidecar(ancestor);
                contains(&self.path) || path.ancestors().any(matches)
            }
            PathScope::Extensions(extensions) => {
                let matches = |file: &Path| {
                    let extension = file.extension().and_then(OsStr::to_str);
                    extension.is_some_and(|extension| {
                        extensions
                            .iter()
                            .any(|known| known.eq_ignore_ascii_case(extension))
                    })
                };
                if path.ancestors().any(|ancestor| {
                    matches(ancestor) && ancestor.parent() == Some(real_path(&self.path).as_path())
                }) {
                    return true;
                }
                // The files may be symlinks to another location, as in a Kubernetes volume.
                let mut files = fs::read_dir(&self.path).into_iter().flatten().flatten();
                matches(path) && files.any(|file| matches(&file.path()) && contains(&file.path()))
            }
        }
    }

    fn is_named(&self, path: &Path) -> bool {
        path.file_name() == self.path.file_name() && self.is_sibling(path)
    }

    fn has_sidecar(&self, path: &Path) -> bool {
        let (Some(name), Some(protected_name)) = (path.file_name(), self.path.file_name()) else {
            return false;
        };
        is_sidecar(name, protected_name) && self.is_sibling(path)
    }

    fn is_sibling(&self, path: &Path) -> bool {
        let absolute = std::path::absolute(&self.path).unwrap_or_default();
        absolute.parent().map(real_path).as_deref() == path.parent()
    }
}

/// Device and inode number.
type Inode = (u64, u64);

fn inode(path: &Path) -> Option<Inode> {
    let metadata = fs::metadata(path).ok()?;
    Some((metadata.dev(), metadata.ino()))
}

/// Checks that a workflow may use a file.
///
/// # Errors
/// [`io::ErrorKind::PermissionDenied`] if the file belongs to the node.
pub fn check_path(path: &Path, access: FileAccess) -> io::Result<()> {
    deny_if(
        |protected| protected.covers(path, access),
        "the file belongs to the Hermod node and is off limits to workflows",
    )
}

/// Checks that a workflow may read an environment variable.
///
/// # Errors
/// [`io::ErrorKind::PermissionDenied`] if the variable belongs to the node.
pub fn check_variable(name: &str) -> io::Result<()> {
    deny_if(
        // glibc's `getenv` accepts `NAME=PREFIX` as a name and returns the rest of the value.
        |protected| name.contains('=') || protected.variables.contains(name),
        "the variable configures the Hermod node and is off limits to workflows",
    )
}

fn deny_if(is_protected: impl FnOnce(&ProtectedResources) -> bool, reason: &str) -> io::Result<()> {
    let installed = INSTALLED.read().unwrap_or_else(PoisonError::into_inner);
    if installed.as_ref().is_some_and(is_protected) {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::{
        FileAccess::{Read, Write},
        *,
    };

    #[test]
    fn i10_protected_files_are_recognized_under_every_name() {
        let directory = tempfile::tempdir().unwrap();
        let path_of = |name: &str| directory.path().join(name);
        for name in ["data/log", "workflows", "mounted"] {
            fs::create_dir_all(path_of(name)).unwrap();
        }
        for name in ["data/store.key", "cert.pem", "mounted/a.yaml"] {
            fs::write(path_of(name), "x").unwrap();
        }
        symlink("data", path_of("alias")).unwrap();
        symlink("data/log/new", path_of("dangling")).unwrap();
        symlink("../mounted/a.yaml", path_of("workflows/a.yaml")).unwrap();
        fs::hard_link(path_of("data/store.key"), path_of("hard")).unwrap();
        let mut protected = ProtectedResources::default();
        protected.add_path(path_of("data/log"));
        protected.add_path(path_of("hermod.toml"));
        protected.add_path_with_sidecars(path_of("data/store.key"));
        protected.add_read_only_path(path_of("cert.pem"));
        protected.add_files_in(path_of("workflows"), &["yaml"]);
        for name in [
            "data/store.key",
            "data/store.key.new",
            "data/log/../store.key",
            "data/missing/../store.key",
            "alias/store.key",
            "hard",
            "dangling",
            "data/log/1.seg",
            "hermod.toml",
            "hermod.toml/x",
            "workflows/new.yaml",
            "workflows/NEW.YAML",
            "mounted/a.yaml",
            "/proc/self/environ",
            "/proc/thread-self/mem",
        ] {
            for access in [Read, Write] {
                assert!(
                    protected.covers(&path_of(name), access),
                    "{name}, {access:?}"
                );
            }
        }
        for name in [
            "data/orders.ndjson",
            "data/log.ndjson",
            "data/store.keys",
            "data/in/store.key",
            "workflows/rows.csv",
            "workflows/out/a.yaml",
            "/proc/meminfo",
        ] {
            assert!(!protected.covers(&path_of(name), Write), "{name}");
        }
        assert!(!protected.covers(&path_of("cert.pem"), Read));
        assert!(protected.covers(&path_of("cert.pem"), Write));
    }
}
