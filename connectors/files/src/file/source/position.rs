//! The source's read position in a sequence of files.

use std::sync::Arc;

use hermod_sdk::{Text, TypedPosition};
use serde::{Deserialize, Serialize};

/// Maximum number of finished files to remember.
pub(super) const PAST_MAX: usize = 32;

/// A record boundary in a file, plus the data needed to recognize that file.
///
/// Neither the name (rotation gives it to another file) nor the inode number (it is reused after
/// deletion) is reliable, so the creation time and checksums of parts of the content are stored
/// too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FilePosition {
    /// The name the file is tracked under: the configured name, or one that matches the pattern.
    /// The file may have been renamed since.
    pub file: Text,
    /// The device the file is on. Used to distinguish files only if the file system has no creation
    /// times.
    pub device: u64,
    /// Inode number of the file.
    pub inode: u64,
    /// Creation time in nanoseconds since the Unix epoch; 0 if the file system does not record it.
    pub born_ns: u64,
    /// Prefix of the IDs of the file's messages. It changes when the file is truncated and
    /// rewritten; a copy keeps it.
    pub series: u64,
    /// Number of bytes read from the file.
    pub offset: u64,
    /// CRC-32 of the first bytes read, at most 256.
    pub head: u32,
    /// CRC-32 of the last bytes read, at most 64.
    pub tail: u32,
    /// Series that have already been read to their end, oldest first.
    #[serde(default)]
    pub past: Arc<[u64]>,
}

impl TypedPosition for FilePosition {
    const VERSION: u16 = 1;

    /// Compares offsets within a series. A series that was finished earlier is covered. Nothing
    /// else is, because rereading is safe.
    fn covers(&self, other: &Self) -> bool {
        if self.series == other.series {
            self.offset >= other.offset
        } else {
            self.past.contains(&other.series)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn position(series: u64, offset: u64, past: &[u64]) -> FilePosition {
        FilePosition {
            file: "f".into(),
            device: 1,
            inode: 2,
            born_ns: 3,
            series,
            offset,
            head: 0,
            tail: 0,
            past: past.into(),
        }
    }

    #[test]
    fn covers_earlier_offsets_and_finished_series_only() {
        let current = position(3, 100, &[1, 2]);
        assert!(current.covers(&position(3, 100, &[])));
        assert!(current.covers(&position(2, 9999, &[1])));
        assert!(!current.covers(&position(3, 101, &[])));
        assert!(!current.covers(&position(4, 0, &[3])));
        assert!(!position(4, 50, &[]).covers(&position(3, 1, &[])));
    }
}
