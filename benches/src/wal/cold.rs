//! Simulates a cold page cache, as after a reboot.

use std::{fs, io, path::Path};

use rustix::fs::{Advice, fadvise};

/// Recursively evicts the files in `dir` from the page cache.
pub(super) fn evict_from_cache(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            evict_from_cache(&path)?;
        } else {
            let file = fs::File::open(path)?;
            // Dirty pages would not be evicted.
            file.sync_data()?;
            fadvise(&file, 0, None, Advice::DontNeed)?;
        }
    }
    Ok(())
}
