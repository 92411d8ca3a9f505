//! Directories in which a copy saves its input. One that outlives its process is removed later (I15).

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};

const PREFIX: &str = "hermod-input-";

/// A directory that is locked while this exists, and deleted with it.
pub struct StagingDir {
    path: PathBuf,
    _lock: File,
}

impl StagingDir {
    pub fn create(data_dir: &Path) -> io::Result<Self> {
        let nanos = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
        let path = data_dir.join(format!("{PREFIX}{}-{nanos:x}", std::process::id()));
        fs::create_dir_all(&path)?;

        let lock = File::open(&path)?;
        lock.lock_shared()?;
        Ok(Self { path, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for StagingDir {
    fn drop(&mut self) {
        remove(&self.path);
    }
}

/// Deletes the directories that no process has locked. An empty one may be about to be locked.
/// Returns whether all of them are gone.
pub fn remove_abandoned(data_dir: &Path) -> bool {
    let mut is_complete = true;
    for entry in fs::read_dir(data_dir).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && fs::read_dir(&path).is_ok_and(|mut files| files.next().is_some())
            && File::open(&path).is_ok_and(|directory| directory.try_lock().is_ok())
        {
            is_complete &= remove(&path);
        }
    }
    is_complete
}

fn remove(path: &Path) -> bool {
    if let Err(error) = fs::remove_dir_all(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(path = %path.display(), %error, "cannot delete the saved input of a copy");
        return false;
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i15_only_input_without_a_process_is_removed() {
        let data = tempfile::tempdir().unwrap();
        let in_use = StagingDir::create(data.path()).unwrap();
        let paths = [
            in_use.path().to_owned(),
            data.path().join("hermod-input-1"),
            data.path().join("input-1"),
        ];
        for path in &paths {
            fs::create_dir_all(path).unwrap();
            fs::write(path.join("rows.csv"), "a").unwrap();
        }

        assert!(remove_abandoned(data.path()));
        assert_eq!(paths.map(|path| path.exists()), [true, false, true]);
    }
}
