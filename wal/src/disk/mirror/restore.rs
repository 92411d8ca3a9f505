//! Restores a log's files from its segment replica.

use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use crate::format::file_name::LogFileName;

/// Restores a log from its segment replica. Operations must be replayed in their original order.
#[derive(Debug)]
pub struct ReplicaRestorer {
    dir: PathBuf,
    current: Option<(u64, fs::File)>,
}

impl ReplicaRestorer {
    /// Starts a restore into `dir`, deleting its existing contents.
    pub fn begin(dir: &Path) -> io::Result<Self> {
        match fs::remove_dir_all(dir) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => fs::create_dir_all(dir)?,
        }
        Ok(Self {
            dir: dir.to_owned(),
            current: None,
        })
    }

    /// Creates a placeholder file for a segment that stays in the replica until it is read.
    pub fn absent(&self, number: u64, capacity: u64) -> io::Result<()> {
        fs::File::create(LogFileName::Live(number).path(&self.dir))?.set_len(capacity)
    }

    /// See [`SegmentReplica::begin`](super::SegmentReplica::begin).
    pub fn segment(&mut self, number: u64, capacity: u64) -> io::Result<()> {
        let file = fs::File::create(LogFileName::Live(number).path(&self.dir))?;
        file.set_len(capacity)?;
        self.current = Some((number, file));
        Ok(())
    }

    /// See [`SegmentReplica::write`](super::SegmentReplica::write). Writes to a segment whose start
    /// is no longer in the replica are ignored.
    pub fn write(&mut self, number: u64, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let is_open = self
            .current
            .as_ref()
            .is_some_and(|(current, _)| *current == number);
        if !is_open {
            let file = fs::OpenOptions::new()
                .write(true)
                .open(LogFileName::Live(number).path(&self.dir));
            match file {
                Ok(file) => self.current = Some((number, file)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
                Err(error) => return Err(error),
            }
        }
        match &self.current {
            Some((_, file)) => file.write_all_at(bytes, offset),
            None => Ok(()),
        }
    }
}
