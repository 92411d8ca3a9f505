//! The source's read position in each of its files.

use std::{collections::BTreeMap, fs::File, io, sync::Arc};

use hermod_formats::records::detected::{DetectedFormat, is_default};
use hermod_sdk::{Position, Text, TypedPosition};
use serde::{Deserialize, Serialize, Serializer};

use super::{
    discovery::initial_series,
    identity::{
        HEAD_BYTES, SourceFileIdentity, TAIL_BYTES, bytes_at, is_verifiable, prefix_checksum,
    },
    position::{FilePosition, PAST_MAX},
    watermarks::FileWatermark,
};

/// Checkpoints for the files that are still relevant, and a summary of older ones.
///
/// A position is stored with every batch and is limited to 64 KiB, so it keeps the most detail
/// about the most recently read files. It has three tiers:
///
/// - checkpoints: the most recently read files, with everything needed to recognize them after a
///   rename,
/// - extents: how much of other files was read, by name,
/// - watermarks: the cutoff up to which older files count as read unless they change.
///
/// A version 1 position, a [`FilePosition`], is decoded as the checkpoint of a single file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "VersionedCheckpoints")]
#[non_exhaustive]
pub struct FileCheckpoints {
    pub(super) files: Vec<FileCheckpoint>,
    #[serde(rename = "read")]
    pub(super) extents: BTreeMap<Text, ReadPrefix>,
    #[serde(rename = "behind")]
    pub(super) watermarks: Vec<FileWatermark>,
    // Set when decoding a version 1 position, which treats all matching files that sort before its
    // own as read.
    pub(super) sorted_before: Option<Text>,
}

/// A position in a file, plus the state of the file when it was last read to its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FileCheckpoint {
    #[serde(rename = "at")]
    pub(super) position: FilePosition,
    /// The format the file is read with.
    #[serde(default, skip_serializing_if = "DetectedFormat::is_default")]
    #[serde(rename = "manner")]
    pub(super) format: DetectedFormat,
    /// CRC-32 of all bytes read so far, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "sum")]
    pub(super) checksum: Option<u32>,
    /// The file's stamp (a hash of its inode, length and modification time) when it had been fully
    /// read; 0 if data remained.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) stamp: u32,
    /// Last known modification time, in nanoseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) changed_ns: i64,
}

/// How much of a file has been read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReadPrefix {
    pub(super) bytes: u64,
    /// CRC-32 of these bytes, if known.
    pub(super) checksum: Option<u32>,
    /// The file's stamp when these bytes were its entire content.
    pub(super) stamp: u32,
    /// The format the file is read with, if it has been detected.
    pub(super) format: Option<DetectedFormat>,
}

/// The stored form of an extent: bytes, checksum, stamp and the 1-based index of its format.
#[derive(Serialize, Deserialize)]
struct StoredExtent(u64, Option<u32>, u32, usize);

#[derive(Serialize)]
struct StoredCheckpointsRef<'a> {
    files: &'a [FileCheckpoint],
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[serde(rename = "read")]
    extents: BTreeMap<&'a Text, StoredExtent>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "manners")]
    formats: Vec<DetectedFormat>,
    #[serde(skip_serializing_if = "<[FileWatermark]>::is_empty")]
    #[serde(rename = "behind")]
    watermarks: &'a [FileWatermark],
}

#[derive(Deserialize)]
#[serde(untagged)]
enum VersionedCheckpoints {
    PerFile(StoredCheckpoints),
    SingleFile(FilePosition),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredCheckpoints {
    files: Vec<FileCheckpoint>,
    #[serde(default)]
    #[serde(rename = "read")]
    extents: BTreeMap<Text, StoredExtent>,
    #[serde(default)]
    #[serde(rename = "manners")]
    formats: Vec<DetectedFormat>,
    #[serde(default)]
    #[serde(rename = "behind")]
    watermarks: Vec<FileWatermark>,
}

impl Serialize for FileCheckpoints {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut formats: Vec<DetectedFormat> = Vec::new();
        let mut format_index = |format: Option<DetectedFormat>| {
            let Some(format) = format else {
                return 0;
            };
            // Files that match one pattern usually share a format.
            let existing = formats.iter().rposition(|existing| *existing == format);
            existing.map_or_else(
                || {
                    formats.push(format);
                    formats.len()
                },
                |index| index + 1,
            )
        };
        let to_stored = |extent: &ReadPrefix| {
            StoredExtent(
                extent.bytes,
                extent.checksum,
                extent.stamp,
                format_index(extent.format),
            )
        };
        let mut to_stored = to_stored;
        let extents = self
            .extents
            .iter()
            .map(|(name, extent)| (name, to_stored(extent)));
        StoredCheckpointsRef {
            files: &self.files,
            extents: extents.collect(),
            formats,
            watermarks: &self.watermarks,
        }
        .serialize(serializer)
    }
}

impl From<VersionedCheckpoints> for FileCheckpoints {
    fn from(stored: VersionedCheckpoints) -> Self {
        let v2 = match stored {
            VersionedCheckpoints::PerFile(v2) => v2,
            VersionedCheckpoints::SingleFile(position) => return Self::from(position),
        };
        let to_extent = |StoredExtent(bytes, checksum, stamp, format_index)| ReadPrefix {
            bytes,
            checksum,
            stamp,
            format: format_index
                .checked_sub(1)
                .and_then(|index| v2.formats.get(index).copied()),
        };
        let extents = v2
            .extents
            .into_iter()
            .map(|(name, stored_extent)| (name, to_extent(stored_extent)));
        Self {
            files: v2.files,
            extents: extents.collect(),
            watermarks: v2.watermarks,
            sorted_before: None,
        }
    }
}

impl From<FilePosition> for FileCheckpoints {
    fn from(position: FilePosition) -> Self {
        Self {
            sorted_before: Some(position.file.clone()),
            files: vec![FileCheckpoint::from(position)],
            ..Self::default()
        }
    }
}

impl From<FilePosition> for FileCheckpoint {
    fn from(position: FilePosition) -> Self {
        Self {
            position,
            format: DetectedFormat::default(),
            checksum: None,
            stamp: 0,
            changed_ns: 0,
        }
    }
}

impl FileCheckpoint {
    /// Returns whether this checkpoint is at or past `other`. Within one series (one incarnation of
    /// a file), compares the file offset and then the decompressed offset. A series that this
    /// checkpoint lists as finished is always covered.
    fn covers(&self, other: &Self) -> bool {
        let progress = |entry: &Self| entry.format.place(entry.position.offset);
        self.position.covers(&other.position)
            && (self.position.series != other.position.series || progress(self) >= progress(other))
    }

    /// Builds the checkpoint at the end of `extent`. Returns `None` if the file no longer matches
    /// what was read.
    pub(super) fn from_read_prefix(
        name: &Text,
        file: &File,
        extent: ReadPrefix,
        format: DetectedFormat,
    ) -> io::Result<Option<Self>> {
        let identity = SourceFileIdentity::from_file(file)?;
        let ReadPrefix {
            bytes: offset,
            checksum,
            stamp,
            ..
        } = extent;
        let is_unchanged = match checksum {
            _ if identity.bytes < offset => false,
            Some(checksum) if is_verifiable(offset) => {
                prefix_checksum(file, offset)? == Some(checksum)
            }
            Some(_) => true,
            // Without a checksum, a changed file is assumed to be the same only if it has grown
            // after a complete line.
            None => {
                offset == 0 || stamp == identity.stamp() || {
                    identity.bytes > offset && bytes_at(file, offset - 1, 1)? == b"\n"
                }
            }
        };
        if !is_unchanged {
            return Ok(None);
        }
        let head = bytes_at(file, 0, offset.min(HEAD_BYTES))?;
        let length = offset.min(TAIL_BYTES);
        let tail = bytes_at(file, offset - length, length)?;
        let position = FilePosition {
            file: name.clone(),
            device: identity.device,
            inode: identity.inode,
            born_ns: identity.created_ns,
            series: initial_series(file, &identity)?,
            offset,
            head: crc32fast::hash(&head),
            tail: crc32fast::hash(&tail),
            past: Arc::from([]),
        };
        Ok(Some(Self {
            position,
            format,
            checksum,
            stamp,
            changed_ns: 0,
        }))
    }
}

impl FileCheckpoints {
    /// Returns the file names and the number of bytes read from each, most recently read first.
    pub fn offsets(&self) -> impl Iterator<Item = (&str, u64)> {
        let files = self
            .files
            .iter()
            .map(|checkpoint| (&*checkpoint.position.file, checkpoint.position.offset));
        let extents = self
            .extents
            .iter()
            .map(|(name, extent)| (&**name, extent.bytes));
        files.chain(extents)
    }
}

/// Returns whether the file is known to have been fully read.
fn is_fully_read(stamp: u32) -> bool {
    stamp != 0
}

impl FileCheckpoints {
    /// Returns a single-file position at or before this one.
    ///
    /// A [`FilePosition`] treats all files that sort before its own as read, so it points into the
    /// first file that may have unread data. Later files are reread. Returns `None` if the rest of
    /// an earlier file would be skipped.
    pub(crate) fn file_position(&self) -> Option<FilePosition> {
        self.single_file_position().map(|(_, position)| position)
    }

    /// Like [`Self::file_position`], and also returns the file's checkpoint.
    pub(super) fn single_file_position(&self) -> Option<(&FileCheckpoint, FilePosition)> {
        let mut files: Vec<_> = self.files.iter().collect();
        files.sort_by(|a, b| str::cmp(&a.position.file, &b.position.file));
        let first_unfinished = files
            .iter()
            .find(|checkpoint| !is_fully_read(checkpoint.stamp));
        let checkpoint = *first_unfinished.or(files.last())?;
        let is_before = |name: &Text| **name < *checkpoint.position.file;
        let mut extents = self.extents.iter();
        if extents.any(|(name, extent)| is_before(name) && !is_fully_read(extent.stamp)) {
            return None;
        }
        let finished = files.iter().filter(|b| is_fully_read(b.stamp));
        let finished = finished.map(|b| b.position.series);
        let is_known = |series: &u64| {
            *series == checkpoint.position.series || checkpoint.position.past.contains(series)
        };
        let past = finished.filter(|series| !is_known(series));
        let past: Vec<_> = past
            .chain(checkpoint.position.past.iter().copied())
            .collect();
        let past = past[past.len().saturating_sub(PAST_MAX)..].into();
        let position = FilePosition {
            past,
            ..checkpoint.position.clone()
        };
        Some((checkpoint, position))
    }
}

impl TypedPosition for FileCheckpoints {
    const VERSION: u16 = 2;

    /// Returns a version 1 position, which exists only if earlier versions would parse the file the
    /// same way.
    fn earlier(&self, generation: u64) -> Option<Position> {
        let (checkpoint, position) = self.single_file_position()?;
        let mut format = checkpoint.format;
        format.decimal_comma = None;
        format
            .is_default()
            .then(|| Position::encode(generation, &position))
    }

    /// A position covers another if it does so for each of the other's files. An unknown file is
    /// not covered, because rereading it is safe.
    fn covers(&self, other: &Self) -> bool {
        let has_reached = |name: &Text, offset: u64| {
            let checkpoint = self
                .files
                .iter()
                .find(|checkpoint| checkpoint.position.file == *name);
            let extent = self.extents.get(name).map(|extent| extent.bytes);
            checkpoint
                .map(|checkpoint| checkpoint.position.offset)
                .or(extent)
                >= Some(offset)
        };
        let is_covered =
            |checkpoint: &FileCheckpoint| self.files.iter().any(|ours| ours.covers(checkpoint));
        other.files.iter().all(is_covered)
            && other
                .extents
                .iter()
                .all(|(name, extent)| has_reached(name, extent.bytes))
    }

    /// Compares only the first file of `other`: a message's position lists the file that the
    /// message came from first.
    fn holds(&self, other: &Self) -> bool {
        match other.files.first() {
            Some(checkpoint) => self.files.iter().any(|ours| ours.covers(checkpoint)),
            None => self.covers(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn checkpoint(file: &str, series: u64, offset: u64) -> FileCheckpoint {
        FileCheckpoint::from(FilePosition {
            file: file.into(),
            device: 1,
            inode: series,
            born_ns: 3,
            series,
            offset,
            head: 0,
            tail: 0,
            past: [].into(),
        })
    }

    fn checkpoints(files: &[(&str, u64, u64)]) -> FileCheckpoints {
        let files = files
            .iter()
            .map(|&(file, series, offset)| checkpoint(file, series, offset));
        FileCheckpoints {
            files: files.collect(),
            ..FileCheckpoints::default()
        }
    }

    #[test]
    fn covers_requires_every_file_to_be_covered() {
        let current = checkpoints(&[("a", 1, 10), ("b", 2, 20)]);
        for (other, expected) in [
            (checkpoints(&[("b", 2, 20), ("a", 1, 10)]), true),
            (checkpoints(&[("a", 1, 9)]), true),
            (checkpoints(&[("a", 1, 11)]), false),
            (checkpoints(&[("a", 1, 9), ("b", 2, 21)]), false),
            (checkpoints(&[("a", 1, 9), ("c", 3, 0)]), false),
        ] {
            assert_eq!(current.covers(&other), expected, "{other:?}");
        }
        let mut with_extent = current.clone();
        let extent = ReadPrefix {
            bytes: 5,
            checksum: None,
            stamp: 1,
            format: None,
        };
        with_extent.extents.insert("c".into(), extent);
        assert!(!current.covers(&with_extent) && with_extent.covers(&current));
        assert!(with_extent.covers(&with_extent));
    }

    #[test]
    fn holds_ignores_files_other_than_the_message_file() {
        let current = checkpoints(&[("a", 1, 10), ("b", 2, 20)]);
        for (other, expected) in [
            (checkpoints(&[("b", 2, 20), ("a", 1, 15)]), true),
            (checkpoints(&[("a", 1, 15), ("b", 2, 20)]), false),
            (checkpoints(&[("c", 3, 5), ("a", 1, 10)]), false),
        ] {
            assert_eq!(current.holds(&other), expected, "{other:?}");
            assert!(!current.covers(&other));
        }
    }

    #[test]
    fn decodes_v1_position_as_single_file() {
        let v1 = checkpoint("app.log", 7, 100).position;
        let stored = Bytes::from(Position::encode(5, &v1).to_bytes());
        let decoded: FileCheckpoints = Position::from_bytes(&stored).unwrap().decode().unwrap();
        assert_eq!(decoded, FileCheckpoints::from(v1));
        assert_eq!(decoded.offsets().collect::<Vec<_>>(), [("app.log", 100)]);
    }

    #[test]
    fn i2_v1_position_resumes_in_first_unfinished_file() {
        let as_v1 = |state: &FileCheckpoints| {
            let position = state.earlier(5)?;
            assert_eq!(position.generation(), 5);
            let v1: FilePosition = position.decode().unwrap();
            Some((v1.file.to_string(), v1.offset, v1.past.to_vec()))
        };
        let mut current = checkpoints(&[("b", 2, 20), ("c", 3, 30), ("a", 1, 10)]);
        current.files[2].stamp = 9;
        assert_eq!(as_v1(&current), Some(("b".to_owned(), 20, vec![1])));
        current.files[0].stamp = 9;
        current.files[1].stamp = 9;
        assert_eq!(as_v1(&current), Some(("c".to_owned(), 30, vec![1, 2])));

        // Version 1 would skip the rest of an earlier file, or parse the file differently.
        let unfinished = ReadPrefix {
            bytes: 5,
            checksum: None,
            stamp: 0,
            format: None,
        };
        let skipping = FileCheckpoints {
            extents: [("aa".into(), unfinished)].into(),
            ..current.clone()
        };
        assert_eq!(as_v1(&skipping), None);
        current.files[1].format.separator = Some(';');
        assert_eq!(as_v1(&current), None);
        assert_eq!(as_v1(&FileCheckpoints::default()), None);
    }

    #[test]
    fn position_round_trips() {
        let mut current = checkpoints(&[("a", 1, 10)]);
        current.files[0].stamp = 9;
        let comma = DetectedFormat::default();
        let mut semicolon = comma;
        semicolon.separator = Some(';');
        for (name, format) in [("b", Some(comma)), ("c", Some(semicolon)), ("d", None)] {
            let extent = ReadPrefix {
                bytes: 5,
                checksum: Some(6),
                stamp: 7,
                format,
            };
            current.extents.insert(name.into(), extent);
        }
        current.watermarks.push(FileWatermark {
            changed_ns: 8,
            name: Some("c".into()),
        });
        let position = Position::encode(1, &current);
        assert_eq!(position.decode::<FileCheckpoints>().unwrap(), current);
    }
}
