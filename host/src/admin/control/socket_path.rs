//! Works around the length limit of Unix socket paths.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// A path that fits in a socket address, however deeply nested the directory is.
pub(super) struct ShortSocketPath {
    pub(super) path: PathBuf,
    // Keeps the directory descriptor open while the path refers to it.
    _directory: Option<fs::File>,
}

impl ShortSocketPath {
    /// Maximum path length in a socket address, excluding the terminating NUL. Source: unix(7).
    const PATH_BYTES_MAX: usize = 107;

    pub(super) fn new(path: &Path) -> io::Result<Self> {
        let (Some(directory), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(io::ErrorKind::InvalidInput.into());
        };
        if path.as_os_str().len() <= Self::PATH_BYTES_MAX {
            return Ok(Self {
                path: path.to_owned(),
                _directory: None,
            });
        }
        let directory = fs::File::open(directory)?;
        let descriptor = std::os::fd::AsRawFd::as_raw_fd(&directory);
        let path = Path::new("/proc/self/fd")
            .join(descriptor.to_string())
            .join(name);
        Ok(Self {
            path,
            _directory: Some(directory),
        })
    }
}
