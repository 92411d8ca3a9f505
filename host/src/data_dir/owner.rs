//! File ownership: files that root creates next to a node's files must belong to the node's user.

use std::{
    fs, io,
    os::unix::fs::{MetadataExt, lchown},
    path::Path,
};

/// Changes the owner of a copy that root just created to the owner of the source `directory`,
/// unless that is root. The service user could not open the copy otherwise.
///
/// Nobody else may have write access below `path` meanwhile. In a directory that its owner can
/// write to, swapping in a link would transfer ownership of the link's target, so never use this on
/// a data directory.
pub fn chown_like(path: &Path, directory: &Path) -> io::Result<()> {
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let owner = fs::metadata(directory)?;
    if owner.uid() == 0 {
        return Ok(());
    }
    chown_recursive(path, owner.uid(), owner.gid())
}

fn chown_recursive(path: &Path, user: u32, group: u32) -> io::Result<()> {
    let metadata = match fs::symlink_metadata(path) {
        Ok(metadata) => metadata,
        // A node running concurrently may delete files that it no longer needs.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    };
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            chown_recursive(&entry?.path(), user, group)?;
        }
    }
    if metadata.uid() == 0 {
        lchown(path, Some(user), Some(group))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_created_by_root_get_the_directory_owner() {
        let root = tempfile::tempdir().unwrap();
        let (data, copy) = (root.path().join("data"), root.path().join("copy"));
        for directory in [&data, &copy] {
            fs::create_dir(directory).unwrap();
        }
        fs::write(copy.join("file"), "").unwrap();
        let own_uid = fs::metadata(&data).unwrap().uid();
        // Only root can change file ownership, and only root needs to.
        let owner = if own_uid == 0 { 12_345 } else { own_uid };
        lchown(&data, Some(owner), Some(owner)).unwrap();
        chown_like(&copy, &data).unwrap();
        for path in [&copy, &copy.join("file")] {
            assert_eq!(fs::metadata(path).unwrap().uid(), owner);
        }
    }
}
