//! The `raw-direct` reference: like `raw-prealloc`, but with direct I/O, which requires whole
//! blocks.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::{FileExt as _, OpenOptionsExt as _},
    path::Path,
};

use rustix::fs::{Advice, OFlags, fadvise};

use super::{FILE_BYTES, zero_filled};

/// Alignment of addresses, offsets and lengths that every device accepts.
const BLOCK_BYTES: usize = 4096;

/// A preallocated file opened with `O_DIRECT`, and its write offset.
pub(crate) struct DirectIoFile {
    file: File,
    capacity: u64,
    offset: u64,
    /// One block larger than the largest group, so that it contains an aligned slice to write from.
    buffer: Vec<u8>,
}

impl DirectIoFile {
    /// Creates and zero-fills a file of the default size.
    pub(crate) fn create(dir: &Path) -> io::Result<Self> {
        Self::with_size(dir, FILE_BYTES)
    }

    fn with_size(dir: &Path, capacity: u64) -> io::Result<Self> {
        let path = dir.join("raw-direct");
        // Evict the cached pages now, or each write would have to invalidate them.
        fadvise(zero_filled(&path, capacity)?, 0, None, Advice::DontNeed)?;
        let file = OpenOptions::new()
            .write(true)
            .custom_flags(OFlags::DIRECT.bits() as i32)
            .open(path)?;
        Ok(Self {
            file,
            capacity,
            offset: 0,
            buffer: Vec::new(),
        })
    }

    /// Writes a group, zero-padded to whole blocks, and syncs it.
    pub(crate) fn commit(&mut self, group: &[u8]) -> io::Result<()> {
        let padded_len = group.len().next_multiple_of(BLOCK_BYTES);
        if self.buffer.len() < padded_len + BLOCK_BYTES {
            self.buffer.resize(padded_len + BLOCK_BYTES, 0);
        }
        let start = self.buffer.as_ptr().align_offset(BLOCK_BYTES);
        let aligned = &mut self.buffer[start..start + padded_len];
        aligned[..group.len()].copy_from_slice(group);
        aligned[group.len()..].fill(0);
        if self.offset + padded_len as u64 > self.capacity {
            self.offset = 0;
        }
        self.file.write_all_at(aligned, self.offset)?;
        self.offset += padded_len as u64;
        self.file.sync_data()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pads_groups_to_whole_blocks() {
        let dir = tempfile::tempdir().unwrap();
        let mut direct = DirectIoFile::with_size(dir.path(), 1 << 20).unwrap();
        direct.commit(&[1; 5000]).unwrap();
        direct.commit(&[2; 10]).unwrap();
        let file = File::open(dir.path().join("raw-direct")).unwrap();
        let mut bytes = vec![9; 3 * BLOCK_BYTES];
        file.read_exact_at(&mut bytes, 0).unwrap();
        let expected = [vec![1; 5000], vec![0; 3192], vec![2; 10], vec![0; 4086]].concat();
        assert!(bytes == expected);
    }
}
