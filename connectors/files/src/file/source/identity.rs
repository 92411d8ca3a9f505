//! File identity and content fingerprints.

use std::{
    fs::File,
    io,
    os::unix::fs::{FileExt, MetadataExt},
    path::Path,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use sha2::{Digest, Sha256};

use super::{checkpoints::FileCheckpoint, position::FilePosition};

/// Number of bytes compared at the start of the file.
pub(super) const HEAD_BYTES: u64 = 256;
/// Number of bytes compared just before the position.
pub(super) const TAIL_BYTES: u64 = 64;
/// Number of bytes of the first line that are hashed into a series.
pub(super) const FIRST_LINE_BYTES: usize = 1024;
/// Granularity of file system timestamps. A file changed within this interval can change again
/// without getting a new timestamp.
pub(super) const TIMESTAMP_GRANULARITY: Duration = Duration::from_millis(20);
/// Maximum number of bytes that are re-read to verify that the consumed part of a file is
/// unchanged. Beyond this, only the first bytes and those just before the position are compared.
const VERIFY_BYTES_MAX: u64 = 256 << 20;

/// File system metadata that identifies a file and its state.
#[derive(Clone, Copy, Debug)]
pub(super) struct SourceFileIdentity {
    pub(super) device: u64,
    pub(super) inode: u64,
    pub(super) created_ns: u64,
    pub(super) modified_ns: i128,
    /// Time of the last change to content, name or permissions (ctime). Unlike mtime, applications
    /// cannot set it.
    pub(super) ctime_ns: i128,
    pub(super) bytes: u64,
}

impl SourceFileIdentity {
    /// Returns the identity of the regular file at `path`, or `None` if there is none.
    pub(super) fn from_path(path: &Path) -> io::Result<Option<Self>> {
        match std::fs::metadata(path) {
            Ok(metadata) => Ok(metadata.is_file().then(|| Self::from_metadata(&metadata))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(super) fn from_file(file: &File) -> io::Result<Self> {
        Ok(Self::from_metadata(&file.metadata()?))
    }

    fn from_metadata(metadata: &std::fs::Metadata) -> Self {
        let created = metadata.created().ok();
        let since_epoch = created.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        Self {
            device: metadata.dev(),
            inode: metadata.ino(),
            created_ns: since_epoch.map_or(0, |since_epoch| since_epoch.as_nanos() as u64),
            modified_ns: nanoseconds(metadata.mtime(), metadata.mtime_nsec()),
            ctime_ns: nanoseconds(metadata.ctime(), metadata.ctime_nsec()),
            bytes: metadata.len(),
        }
    }

    /// Returns whether both are the same file. Device numbers can change across reboots, so they
    /// are compared only if the creation time is unavailable.
    pub(super) fn is_same_file(&self, other: &Self) -> bool {
        self.matches(other.device, other.inode, other.created_ns)
    }

    /// Returns whether the file system metadata matches the file of `position`.
    pub(super) fn matches_position(&self, position: &FilePosition) -> bool {
        self.matches(position.device, position.inode, position.born_ns)
    }

    fn matches(&self, device: u64, inode: u64, created_ns: u64) -> bool {
        self.inode == inode
            && self.created_ns == created_ns
            && (self.created_ns != 0 || self.device == device)
    }

    /// Returns a key that uniquely identifies the file.
    pub(super) fn unique_key(&self) -> (u64, u64) {
        file_key(self.device, self.inode, self.created_ns)
    }

    /// Returns a nonzero hash of the file's inode, length and modification time.
    pub(super) fn stamp(&self) -> u32 {
        let mut checksum = crc32fast::Hasher::new();
        checksum.update(&self.inode.to_le_bytes());
        checksum.update(&self.bytes.to_le_bytes());
        checksum.update(&self.modified_ns.to_le_bytes());
        checksum.finalize().max(1)
    }

    /// Returns a sort key that orders files by creation.
    pub(super) fn age(&self) -> (u64, i128) {
        (self.created_ns, self.modified_ns)
    }

    /// Returns the series, the prefix of the message IDs, for a file that starts with `first_line`.
    pub(super) fn series(&self, first_line: &[u8]) -> u64 {
        let device = if self.created_ns == 0 { self.device } else { 0 };
        let mut hash = Sha256::new();
        for number in [device, self.inode, self.created_ns] {
            hash.update(number.to_le_bytes());
        }
        hash.update(&first_line[..first_line.len().min(FIRST_LINE_BYTES)]);
        digest_to_u64(hash)
    }
}

/// Returns the current Unix time in nanoseconds.
pub(super) fn now_ns() -> i128 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
    since_epoch.map_or(0, |since_epoch| since_epoch.as_nanos() as i128)
}

fn nanoseconds(seconds: i64, nanos: i64) -> i128 {
    i128::from(seconds) * 1_000_000_000 + i128::from(nanos)
}

/// Returns the [`SourceFileIdentity::unique_key`] of the file that `position` refers to.
pub(super) fn position_file_key(position: &FilePosition) -> (u64, u64) {
    file_key(position.device, position.inode, position.born_ns)
}

fn file_key(device: u64, inode: u64, created_ns: u64) -> (u64, u64) {
    (inode, if created_ns == 0 { device } else { created_ns })
}

/// Derives a new series for a file whose series collides with one that was already read.
pub(super) fn next_series(series: u64, previous: u64) -> u64 {
    let hash = Sha256::new()
        .chain_update(series.to_le_bytes())
        .chain_update(previous.to_le_bytes());
    digest_to_u64(hash)
}

fn digest_to_u64(hash: Sha256) -> u64 {
    let digest = hash.finalize();
    digest
        .iter()
        .take(8)
        .fold(0, |number, &byte| number << 8 | u64::from(byte))
}

/// Returns whether the file matches the head and tail checksums of `position`.
pub(super) fn matches_fingerprint(file: &File, position: &FilePosition) -> io::Result<bool> {
    let offset = position.offset;
    if file.metadata()?.len() < offset {
        return Ok(false);
    }
    let head = bytes_at(file, 0, offset.min(HEAD_BYTES))?;
    let length = offset.min(TAIL_BYTES);
    let tail = bytes_at(file, offset - length, length)?;
    Ok(crc32fast::hash(&head) == position.head && crc32fast::hash(&tail) == position.tail)
}

/// Returns whether the bytes before a checkpoint are unchanged, verifying the full checksum where
/// the size allows.
pub(super) fn verify_checkpoint(file: &File, checkpoint: &FileCheckpoint) -> io::Result<bool> {
    if !matches_fingerprint(file, &checkpoint.position)? {
        return Ok(false);
    }
    match checkpoint.checksum {
        Some(checksum) if is_verifiable(checkpoint.position.offset) => {
            Ok(prefix_checksum(file, checkpoint.position.offset)? == Some(checksum))
        }
        _ => Ok(true),
    }
}

/// Returns whether `offset` bytes are few enough to verify by re-reading them.
pub(super) fn is_verifiable(offset: u64) -> bool {
    offset <= VERIFY_BYTES_MAX
}

/// Returns the CRC-32 of the first `length` bytes, or `None` if the file is shorter.
pub(super) fn prefix_checksum(file: &File, length: u64) -> io::Result<Option<u32>> {
    const CHUNK_BYTES: u64 = 256 << 10;
    let mut checksum = crc32fast::Hasher::new();
    let mut offset = 0;
    while offset < length {
        let bytes = bytes_at(file, offset, CHUNK_BYTES.min(length - offset))?;
        if bytes.is_empty() {
            return Ok(None);
        }
        checksum.update(&bytes);
        offset += bytes.len() as u64;
    }
    Ok(Some(checksum.finalize()))
}

/// Reads up to `length` bytes at `offset`, stopping at the end of the file.
pub(super) fn bytes_at(file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length as usize];
    let mut filled = 0;
    while filled < bytes.len() {
        match file.read_at(&mut bytes[filled..], offset + filled as u64) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    bytes.truncate(filled);
    Ok(bytes)
}
