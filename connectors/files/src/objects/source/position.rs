//! The source position: progress through the current object, and the set of completed objects.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{ConnectorError, ErrorKind, Position, Text, TypedPosition, fingerprint};
use serde::{Deserialize, Serialize};

use super::listing::ListedObject;

/// Number of parts that the set of completed objects is sharded into. Completing an object rewrites
/// only its own part.
const PARTS: u64 = 64;
/// Target number of objects recorded per part, at 12 bytes each. Objects modified in the same
/// second can exceed it.
const TARGET_OBJECTS_PER_PART: usize = 200;
/// Hard limit on objects per part, since the log allows 64 KiB for a part.
const MAX_OBJECTS_PER_PART: usize = 4000;
/// Number of recently completed objects that a position lists in addition to the current one.
const MAX_RECENT: usize = 16;
/// Name of the part that records progress through the current object.
const CURRENT_PART: &str = "at";

/// A position between the records of objects.
///
/// It is stored in parts. The `at` part records progress through the current object. The numbered
/// parts record completed objects: each lists the most recent ones, plus a cutoff time before which
/// all objects count as read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct ObjectSourceProgress {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) object: Option<ObjectReadProgress>,
    /// Fingerprints of the objects that were read before the current one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) recent: Vec<u64>,
    /// With ordering by name, all keys up to and including this one have been read.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "behind")]
    pub(super) read_through: Option<Text>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "read")]
    completed: Option<CompletedObjectShard>,
}

/// How much of an object has been read.
#[derive(Clone, Copy)]
pub(super) struct ObjectReadExtent {
    pub(super) records: u64,
    /// Whether the end of the object was reached.
    pub(super) is_read: bool,
}

/// Progress through one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ObjectReadProgress {
    pub(super) key: Text,
    /// Fingerprint of this version of the object.
    #[serde(rename = "print")]
    pub(super) fingerprint: u64,
    /// Number of records emitted.
    pub(super) records: u64,
    /// Whether the object has been read completely.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_read: bool,
}

impl TypedPosition for ObjectSourceProgress {
    const VERSION: u16 = 1;

    /// Anything not known to be covered counts as unread, since reading it again is safe.
    fn covers(&self, other: &Self) -> bool {
        if let Some(completed) = &other.completed {
            return self
                .completed
                .as_ref()
                .is_some_and(|ours| ours.covers(completed));
        }
        let Some(current) = &other.object else {
            return true;
        };
        let is_covered = |name: &Text| str::cmp(name, &current.key).is_ge();
        self.recent.contains(&current.fingerprint)
            || self.read_through.as_ref().is_some_and(is_covered)
            || self.object.as_ref().is_some_and(|ours| {
                ours.fingerprint == current.fingerprint && ours.records >= current.records
            })
    }

    /// Only the `at` part identifies the message. The other parts may include objects that were
    /// read later.
    fn holds(&self, other: &Self) -> bool {
        other.completed.is_some() || self.covers(other)
    }
}

/// Identifies a completed object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct CompletedObjectId {
    /// Last modification time, in seconds since the Unix epoch.
    modified_s: u32,
    fingerprint: u64,
}

/// One shard of the set of completed objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "EncodedObjectShard", try_from = "EncodedObjectShard")]
struct CompletedObjectShard {
    /// Objects modified before this second count as read.
    before_s: u32,
    #[serde(rename = "marks")]
    objects: Vec<CompletedObjectId>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct EncodedObjectShard {
    before_s: u32,
    #[serde(rename = "marks")]
    objects: String,
}

impl From<CompletedObjectShard> for EncodedObjectShard {
    fn from(part: CompletedObjectShard) -> Self {
        let bytes = |id: &CompletedObjectId| {
            let (time, version) = (id.modified_s.to_le_bytes(), id.fingerprint.to_le_bytes());
            time.into_iter().chain(version)
        };
        let bytes: Vec<u8> = part.objects.iter().flat_map(bytes).collect();
        Self {
            before_s: part.before_s,
            objects: BASE64_STANDARD.encode(bytes),
        }
    }
}

impl TryFrom<EncodedObjectShard> for CompletedObjectShard {
    type Error = &'static str;

    fn try_from(encoded: EncodedObjectShard) -> Result<Self, &'static str> {
        let corrupt = "the list of completed objects is corrupt";
        let bytes = BASE64_STANDARD
            .decode(encoded.objects)
            .map_err(|_| corrupt)?;
        let (ids, rest) = bytes.as_chunks::<12>();
        if !rest.is_empty() {
            return Err(corrupt);
        }
        let decode_id = |bytes: &[u8; 12]| {
            let (time, version) = bytes.split_first_chunk::<4>()?;
            Some(CompletedObjectId {
                modified_s: u32::from_le_bytes(*time),
                fingerprint: u64::from_le_bytes(*version.first_chunk()?),
            })
        };
        Ok(Self {
            before_s: encoded.before_s,
            objects: ids.iter().filter_map(decode_id).collect(),
        })
    }
}

impl CompletedObjectShard {
    fn contains(&self, id: CompletedObjectId) -> bool {
        id.modified_s < self.before_s || self.objects.contains(&id)
    }

    fn covers(&self, other: &Self) -> bool {
        self.before_s >= other.before_s && other.objects.iter().all(|id| self.contains(*id))
    }

    /// Records a completed object. Objects are read in time order, so all those modified earlier
    /// are complete.
    fn add(&mut self, id: CompletedObjectId) -> Result<(), ConnectorError> {
        self.objects.push(id);
        while self.objects.len() > TARGET_OBJECTS_PER_PART
            && let Some(oldest) = self.objects.iter().map(|id| id.modified_s).min()
            && oldest < id.modified_s
        {
            self.before_s = oldest + 1;
            self.objects.retain(|id| id.modified_s > oldest);
        }
        if self.objects.len() > MAX_OBJECTS_PER_PART {
            let message = "too many objects were modified in the same second to track which ones have been read";
            return Err(ConnectorError::new(ErrorKind::Corrupt, message)
                .with_remedy("if new keys always sort after existing ones, set `order: name`"));
        }
        Ok(())
    }
}

/// Tracks the completed objects and progress through the current one.
#[derive(Clone, Debug)]
pub(super) struct ObjectProgressTracker {
    pub(super) position: ObjectSourceProgress,
    parts: Vec<CompletedObjectShard>,
}

impl ObjectProgressTracker {
    /// Restores progress from a stored position, or starts with nothing read.
    pub(super) fn restore(position: Option<&Position>) -> Result<Self, ConnectorError> {
        let mut progress = Self {
            position: ObjectSourceProgress::default(),
            parts: vec![CompletedObjectShard::default(); PARTS as usize],
        };
        let Some(position) = position else {
            return Ok(progress);
        };
        if !position.is_partitioned() {
            progress.position = position.decode()?;
        }
        if let Some(current) = position.part(CURRENT_PART) {
            progress.position = current.decode()?;
        }
        for name in position.parts() {
            let index = name.parse::<usize>().ok();
            let index = index.filter(|index| *index < PARTS as usize);
            let part = position
                .part(name)
                .map(|part| part.decode::<ObjectSourceProgress>());
            if let (Some(index), Some(part)) = (index, part.transpose()?) {
                progress.parts[index] = part.completed.unwrap_or_default();
            }
        }
        Ok(progress)
    }

    /// Returns whether an object has been read.
    pub(super) fn is_read(&self, entry: &ListedObject) -> bool {
        if let Some(after) = &self.position.read_through {
            return str::cmp(&entry.key, after).is_le();
        }
        self.parts[shard_index(entry)].contains(completed_id(entry))
    }

    /// Records progress through an object and returns the resulting position.
    pub(super) fn advance(
        &mut self,
        entry: &ListedObject,
        ObjectReadExtent { records, is_read }: ObjectReadExtent,
        generation: u64,
        by_name: bool,
    ) -> Result<Position, ConnectorError> {
        let encode_error = |error: serde_json::Error| {
            ConnectorError::new(ErrorKind::Internal, "a position cannot be written")
                .with_source(error)
        };
        let version = entry.fingerprint();
        self.position.object = Some(ObjectReadProgress {
            key: entry.key.clone(),
            fingerprint: version,
            records,
            is_read,
        });
        if is_read && by_name {
            self.position.read_through = Some(entry.key.clone());
        }
        let current = Position::for_part(generation, CURRENT_PART, &self.position);
        let mut position = current.map_err(encode_error)?;
        if !is_read || by_name {
            return Ok(position);
        }
        let index = shard_index(entry);
        self.parts[index].add(completed_id(entry))?;
        let part = ObjectSourceProgress {
            completed: Some(self.parts[index].clone()),
            ..ObjectSourceProgress::default()
        };
        let part =
            Position::for_part(generation, index.to_string(), &part).map_err(encode_error)?;
        position.merge(&part);
        self.position.recent.push(version);
        let surplus = self.position.recent.len().saturating_sub(MAX_RECENT);
        self.position.recent.drain(..surplus);
        Ok(position)
    }
}

fn shard_index(entry: &ListedObject) -> usize {
    (fingerprint(entry.key.as_bytes()) % PARTS) as usize
}

fn completed_id(entry: &ListedObject) -> CompletedObjectId {
    CompletedObjectId {
        modified_s: u32::try_from(entry.modified_ms.div_euclid(1000)).unwrap_or_default(),
        fingerprint: entry.fingerprint(),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn entry(key: &str, modified_ms: i64) -> ListedObject {
        ListedObject {
            key: key.to_owned().into(),
            modified_ms,
            etag: Some(format!("\"{key}\"")),
            bytes: 1,
        }
    }

    fn round_trip(position: &Position) -> Position {
        Position::from_bytes(&Bytes::from(position.to_bytes())).unwrap()
    }

    fn whole(records: u64) -> ObjectReadExtent {
        ObjectReadExtent {
            records,
            is_read: true,
        }
    }

    #[test]
    fn restores_completed_objects_after_restart() {
        // More objects than the parts can list individually.
        const COUNT: i64 = 15_000;
        let mut progress = ObjectProgressTracker::restore(None).unwrap();
        let mut position: Option<Position> = None;
        let entries: Vec<ListedObject> = (0..COUNT)
            .map(|n| entry(&format!("a/{n}"), n * 300))
            .collect();
        for entry in &entries {
            assert!(!progress.is_read(entry));
            let after = progress.advance(entry, whole(3), 1, false).unwrap();
            match &mut position {
                Some(position) => position.merge(&after),
                None => position = Some(after),
            }
        }
        let position = round_trip(&position.unwrap());
        for (_, row) in position.rows() {
            assert!(row.unwrap().to_bytes().len() < 8 << 10);
        }
        let progress = ObjectProgressTracker::restore(Some(&position)).unwrap();
        assert!(entries.iter().all(|entry| progress.is_read(entry)));
        // Modified in the same second as objects that have been read.
        assert!(!progress.is_read(&entry("b", (COUNT - 1) * 300)));
        // Overwritten with new content.
        let mut rewritten = entries[COUNT as usize - 1].clone();
        rewritten.etag = Some("\"2\"".to_owned());
        assert!(!progress.is_read(&rewritten));
        // Its upload started before some others were written and has only just finished.
        assert!(!progress.is_read(&entry("late", (COUNT - 1000) * 300)));
    }

    #[test]
    fn tracks_many_objects_modified_in_one_second() {
        let mut progress = ObjectProgressTracker::restore(None).unwrap();
        let entries: Vec<ListedObject> =
            (0..15_000).map(|n| entry(&format!("{n}"), 5000)).collect();
        for entry in &entries {
            progress.advance(entry, whole(1), 1, false).unwrap();
        }
        assert!(entries.iter().all(|entry| progress.is_read(entry)));
        assert!(!progress.is_read(&entry("new", 5999)));
    }

    #[test]
    fn position_covers_earlier_positions() {
        let mut progress = ObjectProgressTracker::restore(None).unwrap();
        let (one, two) = (entry("1", 0), entry("2", 0));
        let mut advance = |entry, records, is_read| {
            progress
                .advance(entry, ObjectReadExtent { records, is_read }, 1, false)
                .unwrap()
        };
        let positions = [
            advance(&one, 1, false),
            advance(&one, 2, true),
            advance(&two, 1, false),
            advance(&two, 2, false),
        ];
        let mut merged = positions[0].clone();
        for (index, position) in positions.iter().enumerate() {
            // As in the engine, each part keeps its latest position.
            merged.merge(position);
            let merged = round_trip(&merged);
            for (other, position) in positions.iter().enumerate() {
                let covers = merged.covers::<ObjectSourceProgress>(position).unwrap();
                assert_eq!(covers, index >= other, "{index} covers {other}");
                let holds = merged.holds::<ObjectSourceProgress>(position).unwrap();
                assert_eq!(holds, index >= other, "{index} holds {other}");
            }
        }
        let progress = ObjectProgressTracker::restore(Some(&merged)).unwrap();
        assert_eq!(progress.position.object.as_ref().unwrap().records, 2);
        assert!(progress.is_read(&one) && !progress.is_read(&two));
    }
}
