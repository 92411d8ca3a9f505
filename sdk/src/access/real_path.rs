//! Resolves a path as the kernel would, whether or not the file exists.

use std::{
    ffi::OsString,
    fs,
    path::{Component, Path, PathBuf},
};

/// The kernel's limit on symbolic links per path. Source: `path_resolution(7)`.
const LINKS_MAX: usize = 40;

/// Returns the absolute path without `.`, `..` and symbolic links.
///
/// Unlike [`fs::canonicalize`], it accepts missing components and follows dangling links, because a sink would create the file
/// that such a path leads to.
pub fn real_path(path: &Path) -> PathBuf {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let mut pending = reversed_names(&absolute);
    let mut resolved = PathBuf::from("/");
    let mut links = 0;
    while let Some(name) = pending.pop() {
        if name == ".." {
            resolved.pop();
            continue;
        }
        resolved.push(name);
        let Ok(target) = fs::read_link(&resolved) else {
            continue;
        };
        // `/proc/PID/fd/N` also opens pipes and deleted files, which have no other path.
        let is_anonymous =
            is_process_entry(&resolved) && !(target.is_absolute() && target.exists());
        if is_anonymous || links == LINKS_MAX {
            continue;
        }
        links += 1;
        resolved.pop();
        if target.is_absolute() {
            resolved = PathBuf::from("/");
        }
        pending.extend(reversed_names(&target));
    }
    resolved
}

/// Returns whether a resolved path is in `/proc/PID`, which exposes a process's environment and memory.
pub(super) fn is_process_entry(path: &Path) -> bool {
    let process = path.strip_prefix("/proc").ok();
    let process = process.and_then(|rest| rest.iter().next());
    process.is_some_and(|name| name.as_encoded_bytes().iter().all(u8::is_ascii_digit))
}

fn reversed_names(path: &Path) -> Vec<OsString> {
    let components = path.components().rev();
    components
        .filter(|component| matches!(component, Component::Normal(_) | Component::ParentDir))
        .map(|component| component.as_os_str().to_owned())
        .collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn links_and_parent_directories_are_resolved_for_missing_files_too() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().canonicalize().unwrap();
        fs::create_dir_all(root.join("a/b")).unwrap();
        symlink("a/b", root.join("link")).unwrap();
        symlink(root.join("a/missing"), root.join("dangling")).unwrap();
        symlink("loop", root.join("loop")).unwrap();
        for (input, expected) in [
            ("a/./b/../x", "a/x"),
            ("link/../x", "a/x"),
            ("dangling", "a/missing"),
            ("missing/../link/x", "a/b/x"),
            ("loop", "loop"),
        ] {
            assert_eq!(real_path(&root.join(input)), root.join(expected), "{input}");
        }
        let cwd = std::env::current_dir().unwrap().canonicalize().unwrap();
        assert_eq!(real_path(Path::new("x")), cwd.join("x"));
        assert_eq!(real_path(Path::new("/proc/self/cwd/x")), cwd.join("x"));
    }
}
