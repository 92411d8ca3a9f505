//! The source's read position in each of its files.

use std::{collections::BTreeMap, fs::File, io, sync::Arc};

use hermod_formats::records::manner::{DetectedFormat, is_default};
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
/// about the most recently read files:
///
/// - `files`: the most recently read files, with everything needed to recognize them after a
///   rename,
/// - `read`: how much of other files was read, by name,
/// - `behind`: the cutoff up to which older files count as read unless they change.
///
/// A version 1 position, a [`FilePosition`], is decoded as the checkpoint of a single file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "VersionedCheckpoints")]
#[non_exhaustive]
pub struct FileCheckpoints {
    pub(super) files: Vec<FileCheckpoint>,
    pub(super) read: BTreeMap<Text, ReadExtent>,
    pub(super) behind: Vec<FileWatermark>,
    // Matching files that sort before this name count as read, as they did when the position was
    // written.
    pub(super) sorted_before: Option<Text>,
}

/// A position in a file, plus the state of the file when it was last read to its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FileCheckpoint {
    pub(super) at: FilePosition,
    /// The format the file is read with.
    #[serde(default, skip_serializing_if = "DetectedFormat::is_default")]
    pub(super) manner: DetectedFormat,
    /// CRC-32 of all bytes read so far, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) sum: Option<u32>,
    /// The file's stamp when it had been fully read; 0 if data remained.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) stamp: u32,
    /// Last known modification time, in nanoseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) changed_ns: i64,
}

/// How much of a file has been read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReadExtent {
    pub(super) bytes: u64,
    /// CRC-32 of these bytes, if known.
    pub(super) sum: Option<u32>,
    /// The file's stamp when these bytes were its entire content.
    pub(super) stamp: u32,
    /// The format the file is read with, if it has been detected.
    pub(super) manner: Option<DetectedFormat>,
}

/// The stored form of an extent: bytes, checksum, stamp and the 1-based index of its format.
#[derive(Serialize, Deserialize)]
struct StoredExtent(u64, Option<u32>, u32, usize);

#[derive(Serialize)]
struct StoredCheckpointsRef<'a> {
    files: &'a [FileCheckpoint],
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    read: BTreeMap<&'a Text, StoredExtent>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    manners: Vec<DetectedFormat>,
    #[serde(skip_serializing_if = "<[FileWatermark]>::is_empty")]
    behind: &'a [FileWatermark],
}

#[derive(Deserialize)]
#[serde(untagged)]
enum VersionedCheckpoints {
    Each(StoredCheckpoints),
    One(FilePosition),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredCheckpoints {
    files: Vec<FileCheckpoint>,
    #[serde(default)]
    read: BTreeMap<Text, StoredExtent>,
    #[serde(default)]
    manners: Vec<DetectedFormat>,
    #[serde(default)]
    behind: Vec<FileWatermark>,
}

impl Serialize for FileCheckpoints {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut manners: Vec<DetectedFormat> = Vec::new();
        let mut number = |dialect: Option<DetectedFormat>| {
            let Some(dialect) = dialect else {
                return 0;
            };
            // Files that match one pattern usually share a format.
            let existing = manners.iter().rposition(|existing| *existing == dialect);
            existing.map_or_else(
                || {
                    manners.push(dialect);
                    manners.len()
                },
                |index| index + 1,
            )
        };
        let row = |extent: &ReadExtent| {
            StoredExtent(
                extent.bytes,
                extent.sum,
                extent.stamp,
                number(extent.manner),
            )
        };
        let mut row = row;
        let read = self.read.iter().map(|(name, extent)| (name, row(extent)));
        StoredCheckpointsRef {
            files: &self.files,
            read: read.collect(),
            manners,
            behind: &self.behind,
        }
        .serialize(serializer)
    }
}

impl From<VersionedCheckpoints> for FileCheckpoints {
    fn from(stored: VersionedCheckpoints) -> Self {
        let each = match stored {
            VersionedCheckpoints::Each(each) => each,
            VersionedCheckpoints::One(at) => return Self::from(at),
        };
        let extent = |StoredExtent(bytes, sum, stamp, number)| ReadExtent {
            bytes,
            sum,
            stamp,
            manner: number
                .checked_sub(1)
                .and_then(|index| each.manners.get(index).copied()),
        };
        let read = each.read.into_iter().map(|(name, row)| (name, extent(row)));
        Self {
            files: each.files,
            read: read.collect(),
            behind: each.behind,
            sorted_before: None,
        }
    }
}

impl From<FilePosition> for FileCheckpoints {
    fn from(at: FilePosition) -> Self {
        Self {
            sorted_before: Some(at.file.clone()),
            files: vec![FileCheckpoint::from(at)],
            ..Self::default()
        }
    }
}

impl From<FilePosition> for FileCheckpoint {
    fn from(at: FilePosition) -> Self {
        Self {
            at,
            manner: DetectedFormat::default(),
            sum: None,
            stamp: 0,
            changed_ns: 0,
        }
    }
}

impl FileCheckpoint {
    /// Compares offsets within a series, and decompressed bytes at the same offset. A series that
    /// was finished earlier is covered.
    fn covers(&self, other: &Self) -> bool {
        let checkpoint = |of: &Self| of.manner.place(of.at.offset);
        self.at.covers(&other.at)
            && (self.at.series != other.at.series || checkpoint(self) >= checkpoint(other))
    }

    /// Builds the checkpoint at the end of `extent`. Returns `None` if the file no longer matches
    /// what was read.
    pub(super) fn from_extent(
        name: &Text,
        file: &File,
        extent: ReadExtent,
        dialect: DetectedFormat,
    ) -> io::Result<Option<Self>> {
        let identity = SourceFileIdentity::from_file(file)?;
        let ReadExtent {
            bytes: offset,
            sum,
            stamp,
            ..
        } = extent;
        let is_unchanged = match sum {
            _ if identity.bytes < offset => false,
            Some(sum) if is_verifiable(offset) => prefix_checksum(file, offset)? == Some(sum),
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
        let at = FilePosition {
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
            at,
            manner: dialect,
            sum,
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
            .map(|checkpoint| (&*checkpoint.at.file, checkpoint.at.offset));
        let read = self
            .read
            .iter()
            .map(|(name, extent)| (&**name, extent.bytes));
        files.chain(read)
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
    pub(super) fn single_file_position(&self) -> Option<(&FileCheckpoint, FilePosition)> {
        let mut files: Vec<_> = self.files.iter().collect();
        files.sort_by(|one, other| str::cmp(&one.at.file, &other.at.file));
        let first = files
            .iter()
            .find(|checkpoint| !is_fully_read(checkpoint.stamp));
        let checkpoint = *first.or(files.last())?;
        let is_before = |name: &Text| **name < *checkpoint.at.file;
        let mut extents = self.read.iter();
        if extents.any(|(name, extent)| is_before(name) && !is_fully_read(extent.stamp)) {
            return None;
        }
        let others = files.iter().filter(|other| is_fully_read(other.stamp));
        let others = others.map(|other| other.at.series);
        let is_known =
            |series: &u64| *series == checkpoint.at.series || checkpoint.at.past.contains(series);
        let past = others.filter(|series| !is_known(series));
        let past: Vec<_> = past.chain(checkpoint.at.past.iter().copied()).collect();
        let past = past[past.len().saturating_sub(PAST_MAX)..].into();
        let at = FilePosition {
            past,
            ..checkpoint.at.clone()
        };
        Some((checkpoint, at))
    }
}

impl TypedPosition for FileCheckpoints {
    const VERSION: u16 = 2;

    /// Returns a version 1 position, which exists only if earlier versions would parse the file the
    /// same way.
    fn earlier(&self, generation: u64) -> Option<Position> {
        let (checkpoint, at) = self.single_file_position()?;
        let mut dialect = checkpoint.manner;
        dialect.decimal_comma = None;
        dialect
            .is_default()
            .then(|| Position::encode(generation, &at))
    }

    /// A position covers another if it does so for each of the other's files. An unknown file is
    /// not covered, because rereading it is safe.
    fn covers(&self, other: &Self) -> bool {
        let reached = |name: &Text, offset: u64| {
            let checkpoint = self
                .files
                .iter()
                .find(|checkpoint| checkpoint.at.file == *name);
            let extent = self.read.get(name).map(|extent| extent.bytes);
            checkpoint.map(|checkpoint| checkpoint.at.offset).or(extent) >= Some(offset)
        };
        let covered =
            |checkpoint: &FileCheckpoint| self.files.iter().any(|own| own.covers(checkpoint));
        other.files.iter().all(covered)
            && other
                .read
                .iter()
                .all(|(name, extent)| reached(name, extent.bytes))
    }

    /// The first file is the one the message came from.
    fn holds(&self, other: &Self) -> bool {
        match other.files.first() {
            Some(checkpoint) => self.files.iter().any(|own| own.covers(checkpoint)),
            None => self.covers(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn at(file: &str, series: u64, offset: u64) -> FileCheckpoint {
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
            .map(|&(file, series, offset)| at(file, series, offset));
        FileCheckpoints {
            files: files.collect(),
            ..FileCheckpoints::default()
        }
    }

    #[test]
    fn covers_requires_every_file_to_be_covered() {
        let here = checkpoints(&[("a", 1, 10), ("b", 2, 20)]);
        for (other, expected) in [
            (checkpoints(&[("b", 2, 20), ("a", 1, 10)]), true),
            (checkpoints(&[("a", 1, 9)]), true),
            (checkpoints(&[("a", 1, 11)]), false),
            (checkpoints(&[("a", 1, 9), ("b", 2, 21)]), false),
            (checkpoints(&[("a", 1, 9), ("c", 3, 0)]), false),
        ] {
            assert_eq!(here.covers(&other), expected, "{other:?}");
        }
        let mut earlier = here.clone();
        let extent = ReadExtent {
            bytes: 5,
            sum: None,
            stamp: 1,
            manner: None,
        };
        earlier.read.insert("c".into(), extent);
        assert!(!here.covers(&earlier) && earlier.covers(&here));
        assert!(earlier.covers(&earlier));
    }

    #[test]
    fn holds_ignores_files_other_than_the_message_file() {
        let here = checkpoints(&[("a", 1, 10), ("b", 2, 20)]);
        for (other, expected) in [
            (checkpoints(&[("b", 2, 20), ("a", 1, 15)]), true),
            (checkpoints(&[("a", 1, 15), ("b", 2, 20)]), false),
            (checkpoints(&[("c", 3, 5), ("a", 1, 10)]), false),
        ] {
            assert_eq!(here.holds(&other), expected, "{other:?}");
            assert!(!here.covers(&other));
        }
    }

    #[test]
    fn decodes_v1_position_as_single_file() {
        let one = at("app.log", 7, 100).at;
        let stored = Bytes::from(Position::encode(5, &one).to_bytes());
        let found: FileCheckpoints = Position::from_bytes(&stored).unwrap().decode().unwrap();
        assert_eq!(found, FileCheckpoints::from(one));
        assert_eq!(found.offsets().collect::<Vec<_>>(), [("app.log", 100)]);
    }

    #[test]
    fn i2_v1_position_resumes_in_first_unfinished_file() {
        let earlier = |places: &FileCheckpoints| {
            let position = places.earlier(5)?;
            assert_eq!(position.generation(), 5);
            let at: FilePosition = position.decode().unwrap();
            Some((at.file.to_string(), at.offset, at.past.to_vec()))
        };
        let mut here = checkpoints(&[("b", 2, 20), ("c", 3, 30), ("a", 1, 10)]);
        here.files[2].stamp = 9;
        assert_eq!(earlier(&here), Some(("b".to_owned(), 20, vec![1])));
        here.files[0].stamp = 9;
        here.files[1].stamp = 9;
        assert_eq!(earlier(&here), Some(("c".to_owned(), 30, vec![1, 2])));

        // Version 1 would skip the rest of an earlier file, or parse the file differently.
        let rest = ReadExtent {
            bytes: 5,
            sum: None,
            stamp: 0,
            manner: None,
        };
        let skipping = FileCheckpoints {
            read: [("aa".into(), rest)].into(),
            ..here.clone()
        };
        assert_eq!(earlier(&skipping), None);
        here.files[1].manner.separator = Some(';');
        assert_eq!(earlier(&here), None);
        assert_eq!(earlier(&FileCheckpoints::default()), None);
    }

    #[test]
    fn position_round_trips() {
        let mut places = checkpoints(&[("a", 1, 10)]);
        places.files[0].stamp = 9;
        let comma = DetectedFormat::default();
        let mut semicolon = comma;
        semicolon.separator = Some(';');
        for (name, dialect) in [("b", Some(comma)), ("c", Some(semicolon)), ("d", None)] {
            let extent = ReadExtent {
                bytes: 5,
                sum: Some(6),
                stamp: 7,
                manner: dialect,
            };
            places.read.insert(name.into(), extent);
        }
        places.behind.push(FileWatermark {
            changed_ns: 8,
            name: Some("c".into()),
        });
        let position = Position::encode(1, &places);
        assert_eq!(position.decode::<FileCheckpoints>().unwrap(), places);
    }
}
