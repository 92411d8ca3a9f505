//! The `raw-prealloc` reference: an upper bound for one write technique, not a usable log.
//!
//! It writes to a zero-filled file and wraps around when the file is full. A frame consists of
//! length, CRC-32 and payload. Each group takes one `pwrite` and one `fdatasync`, and records that
//! arrive during a sync form the next group.

mod direct;

pub(crate) use crate::group_commit::GroupCommitter;
pub(crate) use direct::DirectIoFile;

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::FileExt as _,
    path::Path,
};

use anyhow::ensure;

use crate::{group_commit::CommitTarget, records::frame};

/// File size, the same as in the WAL comparison measurements.
const FILE_BYTES: u64 = 128 << 20;

/// Read size during a scan.
const READ_BYTES: usize = 1 << 20;

/// A preallocated file and its write offset.
pub(crate) struct PreallocatedFile {
    file: File,
    capacity: u64,
    offset: u64,
}

impl PreallocatedFile {
    /// Creates and zero-fills a file of the default size.
    pub(crate) fn create(dir: &Path) -> io::Result<Self> {
        Self::with_size(dir, FILE_BYTES)
    }

    /// Creates and zero-fills a file of the given size in bytes.
    pub(crate) fn with_size(dir: &Path, capacity: u64) -> io::Result<Self> {
        let file = zero_filled(&dir.join("raw-prealloc"), capacity)?;
        Ok(Self {
            file,
            capacity,
            offset: 0,
        })
    }

    /// Writes framed records without syncing.
    pub(crate) fn write(&mut self, frames: &[u8]) -> io::Result<()> {
        if self.offset + frames.len() as u64 > self.capacity {
            self.offset = 0;
        }
        self.file.write_all_at(frames, self.offset)?;
        self.offset += frames.len() as u64;
        Ok(())
    }

    /// Makes all previous writes durable.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// Reads the file from the start, verifies each frame and returns the frame count.
    pub(crate) fn scan(&self) -> anyhow::Result<u64> {
        let (mut count, mut offset, mut buffered) = (0, 0, 0);
        let mut buffer = vec![0; READ_BYTES];
        while offset < self.offset {
            let read_len = (READ_BYTES as u64 - buffered).min(self.offset - offset) as usize;
            let carried = buffered as usize;
            self.file
                .read_exact_at(&mut buffer[carried..carried + read_len], offset)?;
            offset += read_len as u64;
            let filled = carried + read_len;
            let mut rest = &buffer[..filled];
            while let Some(frame) = RawFrame::parse(rest) {
                let is_valid = crc32fast::hash(frame.payload) == frame.checksum;
                ensure!(is_valid, "corrupt frame in the reference file");
                count += 1;
                rest = frame.rest;
            }
            buffered = rest.len() as u64;
            let consumed = filled - rest.len();
            buffer.copy_within(consumed..filled, 0);
        }
        ensure!(
            buffered == 0,
            "the reference file ends with a truncated frame"
        );
        Ok(count)
    }
}

impl CommitTarget for PreallocatedFile {
    fn append_to_group(group: &mut Vec<u8>, record: &[u8]) {
        frame(group, record);
    }

    fn commit(&mut self, group: &[u8]) -> anyhow::Result<()> {
        self.write(group)?;
        Ok(self.sync()?)
    }
}

/// Creates a file and writes `bytes` zeros to it, so that later overwrites need no file system
/// metadata updates.
fn zero_filled(path: &Path, bytes: u64) -> io::Result<File> {
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .create_new(true)
        .open(path)?;
    let zeros = vec![0; READ_BYTES];
    for offset in (0..bytes).step_by(READ_BYTES) {
        file.write_all_at(&zeros, offset)?;
    }
    file.sync_all()?;
    Ok(file)
}

/// A frame parsed from the file.
struct RawFrame<'a> {
    payload: &'a [u8],
    /// The stored checksum of the payload.
    checksum: u32,
    rest: &'a [u8],
}

impl<'a> RawFrame<'a> {
    /// Parses the first frame, or returns `None` if it is incomplete.
    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let (length, rest) = bytes.split_first_chunk()?;
        let (checksum, rest) = rest.split_first_chunk()?;
        let (payload, remainder) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        Some(Self {
            payload,
            checksum: u32::from_le_bytes(*checksum),
            rest: remainder,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scan_counts_frames_and_detects_corruption() {
        let dir = tempfile::tempdir().unwrap();
        let mut raw = PreallocatedFile::with_size(dir.path(), 4 << 20).unwrap();
        let mut frames = Vec::new();
        for n in 0..3000_u32 {
            frame(&mut frames, &vec![n as u8; 1000 + n as usize % 7]);
        }
        raw.write(&frames).unwrap();
        raw.sync().unwrap();
        assert_eq!(raw.scan().unwrap(), 3000);
        raw.file.write_all_at(b"x", 1_500_000).unwrap();
        assert!(raw.scan().is_err());
    }

    #[test]
    fn full_file_wraps_around() {
        let dir = tempfile::tempdir().unwrap();
        let mut raw = PreallocatedFile::with_size(dir.path(), 1 << 20).unwrap();
        let mut frames = Vec::new();
        frame(&mut frames, &vec![7; 600_000]);
        raw.write(&frames).unwrap();
        raw.write(&frames).unwrap();
        assert_eq!(raw.offset, frames.len() as u64);
        assert_eq!(raw.scan().unwrap(), 1);
    }
}
