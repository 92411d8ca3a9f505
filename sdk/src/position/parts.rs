//! Per-part positions, for sources that read several inputs at once.

use std::{collections::BTreeMap, sync::Arc};

use bytes::{Buf as _, Bytes};

use super::{Position, PositionError, TypedPosition};
use crate::Text;

/// Marker byte stored in place of the first byte of the JSON document.
const HAS_PARTS: u8 = 0;

/// Delimiter around a merged source's name, which precedes the name of its part. No other part name
/// starts with it.
const SOURCE_DELIMITER: char = '\u{1f}';

/// Marks the name of a detail.
const DETAIL_MARK: &str = "\u{1e}detail:";

/// Positions by part name; `None` for a part that has ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PositionParts(Option<Arc<BTreeMap<Text, Option<Bytes>>>>);

impl PositionParts {
    fn get(&self, name: &str) -> Option<&Bytes> {
        self.0.as_ref()?.get(name)?.as_ref()
    }

    fn new(parts: BTreeMap<Text, Option<Bytes>>) -> Self {
        Self((!parts.is_empty()).then(|| Arc::new(parts)))
    }

    /// Removes the matching parts. The others stay shared if none matches.
    fn remove(&mut self, matches: impl Fn(&Text, Option<&Bytes>) -> bool) {
        if self.iter().any(|(name, body)| matches(name, body)) {
            let mut parts = self.0.as_deref().cloned().unwrap_or_default();
            parts.retain(|name, body| !matches(name, body.as_ref()));
            *self = Self::new(parts);
        }
    }

    fn iter(&self) -> impl Iterator<Item = (&Text, Option<&Bytes>)> {
        let parts = self.0.iter().flat_map(|parts| parts.iter());
        parts.map(|(name, body)| (name, body.as_ref()))
    }
}

impl Position {
    /// Encodes the position of one part of the source, such as a partition or table. The name is at
    /// most 255 bytes.
    ///
    /// # Errors
    /// Fails if it cannot be serialized as JSON.
    pub fn for_part<T: TypedPosition>(
        generation: u64,
        part: impl Into<Text>,
        position: &T,
    ) -> Result<Self, serde_json::Error> {
        let body = Self::try_encode(generation, position)?.body;
        Ok(Self::single_part(generation, part.into(), Some(body)))
    }

    fn single_part(generation: u64, name: Text, body: Option<Bytes>) -> Self {
        Self {
            generation,
            body: Bytes::new(),
            parts: PositionParts::new(BTreeMap::from([(name, body)])),
        }
    }

    fn non_empty(self) -> Option<Self> {
        (!self.body.is_empty() || self.parts.0.is_some()).then_some(self)
    }

    /// Returns the name of a *detail*: a part that the source needs in order to resume, but that says
    /// nothing about its progress. Details are not compared, and sinks do not store them.
    #[doc(hidden)]
    pub fn detail_name(number: u32) -> Text {
        format!("{DETAIL_MARK}{number}").into()
    }

    /// Returns whether the position has [details](Self::detail_name), apart from removed ones.
    #[doc(hidden)]
    pub fn has_details(&self) -> bool {
        self.parts().any(|name| name.contains(DETAIL_MARK))
    }

    /// Removes the [details](Self::detail_name).
    #[doc(hidden)]
    pub fn remove_details(&mut self) {
        self.parts.remove(|name, _| name.contains(DETAIL_MARK));
    }

    /// Creates a tombstone for a part. Once everything before it is delivered, the part is removed.
    pub fn part_tombstone(generation: u64, part: impl Into<Text>) -> Self {
        Self::single_part(generation, part.into(), None)
    }

    /// Nests the position under a source's name, as parts of a merged source's position.
    /// [`for_member`](Self::for_member) is the inverse.
    #[must_use]
    pub fn under(&self, source: &str) -> Self {
        let qualify = |part: &str| {
            Text::from(format!(
                "{SOURCE_DELIMITER}{source}{SOURCE_DELIMITER}{part}"
            ))
        };
        let root = (!self.body.is_empty() || self.parts.0.is_none()).then(|| self.body.clone());
        let root = root.map(|body| (qualify(""), Some(body)));
        let parts = self.parts.iter();
        let parts = parts.map(|(part, body)| (qualify(part), body.cloned()));
        Self {
            generation: self.generation,
            body: Bytes::new(),
            parts: PositionParts(Some(Arc::new(root.into_iter().chain(parts).collect()))),
        }
    }

    /// Extracts the position of one member of a merged source, if it has one.
    pub fn for_member(&self, source: &str) -> Option<Self> {
        let prefix = format!("{SOURCE_DELIMITER}{source}{SOURCE_DELIMITER}");
        let mut position = Self::from_body(self.generation, Bytes::new());
        let mut parts = BTreeMap::new();
        for (name, body) in self.parts.iter() {
            match (name.strip_prefix(&*prefix), body) {
                (Some(""), Some(body)) => position.body = body.clone(),
                (Some(part), body) => drop(parts.insert(part.into(), body.cloned())),
                (None, _) => {}
            }
        }
        position.parts = PositionParts::new(parts);
        position.non_empty()
    }

    /// Returns the portion of the position that does not belong to a named member of a merged
    /// source.
    pub fn without_members(&self) -> Option<Self> {
        let mut position = self.clone();
        position
            .parts
            .remove(|name, _| name.starts_with(SOURCE_DELIMITER));
        position.non_empty()
    }

    /// Returns whether the position applies to the source as a whole and has no parts.
    pub fn is_unpartitioned(&self) -> bool {
        self.parts.0.is_none()
    }

    /// Returns whether the position consists only of parts.
    pub fn is_partitioned(&self) -> bool {
        self.body.is_empty() && self.parts.0.is_some()
    }

    /// Returns the position of one part, ready to be decoded.
    pub fn part(&self, name: &str) -> Option<Self> {
        let body = self.parts.get(name)?;
        Some(Self::from_body(self.generation, body.clone()))
    }

    /// Returns the names of the parts that have a position, in order.
    pub fn parts(&self) -> impl Iterator<Item = &Text> {
        let parts = self.parts.iter();
        parts.filter_map(|(name, body)| body.map(|_| name))
    }

    /// Merges a later position of the same source. It replaces the parts it names and leaves the
    /// others. A position from another generation replaces everything.
    pub fn merge(&mut self, later: &Self) {
        if later.generation != self.generation || later.parts.0.is_none() {
            let parts = std::mem::take(&mut self.parts);
            let is_same_generation = later.generation == self.generation;
            *self = later.clone();
            if is_same_generation {
                self.parts = parts;
            }
            return;
        }
        if !later.body.is_empty() {
            self.body = later.body.clone();
        }
        let parts = Arc::make_mut(self.parts.0.get_or_insert_default());
        for (name, body) in later.parts.iter() {
            parts.insert(name.clone(), body.cloned());
        }
    }

    /// Returns the position without tombstones, or `None` if nothing else remains.
    #[must_use]
    pub fn settled(&self) -> Option<Self> {
        let mut settled = self.clone();
        settled.parts.remove(|_, body| body.is_none());
        settled.non_empty()
    }

    /// Splits the position into the rows it is stored as: one per part, and one with an empty name
    /// for the source as a whole. A part that has ended has no position.
    pub fn rows(&self) -> impl Iterator<Item = (Text, Option<Self>)> {
        let root_row = (!self.body.is_empty() || self.parts.0.is_none()).then(|| {
            (
                Text::new(),
                Some(Self::from_body(self.generation, self.body.clone())),
            )
        });
        let row = |(name, body): (&Text, Option<&Bytes>)| {
            let single = body
                .map(|body| Self::single_part(self.generation, name.clone(), Some(body.clone())));
            (name.clone(), single)
        };
        root_row.into_iter().chain(self.parts.iter().map(row))
    }

    /// Compares with another position, as a whole and part by part. A part that only the other has
    /// is not covered.
    pub(super) fn compare<T: TypedPosition>(
        &self,
        other: &Self,
        compare: impl Fn(&T, &T) -> bool,
    ) -> Result<bool, PositionError> {
        if self.generation != other.generation {
            return Ok(false);
        }
        let has_body = !other.body.is_empty() || other.parts.0.is_none();
        if has_body && !compare(&self.decode()?, &other.decode()?) {
            return Ok(false);
        }
        for (name, _) in other
            .parts
            .iter()
            .filter(|(name, _)| !name.contains(DETAIL_MARK))
        {
            let (Some(position), Some(other)) = (self.part(name), other.part(name)) else {
                return Ok(false);
            };
            if !compare(&position.decode()?, &other.decode()?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Appends the stored form of the parts, if there are any.
    pub(super) fn put_parts(&self, bytes: &mut Vec<u8>) -> bool {
        let Some(parts) = &self.parts.0 else {
            return false;
        };
        bytes.push(HAS_PARTS);
        put(bytes, &self.body);
        bytes.extend_from_slice(&(parts.len() as u32).to_le_bytes());
        for (name, body) in parts.iter() {
            put(bytes, name.as_bytes());
            bytes.push(u8::from(body.is_some()));
            put(bytes, body.as_deref().unwrap_or_default());
        }
        true
    }

    /// Parses the output of [`put_parts`](Self::put_parts). Returns `None` if the bytes are a
    /// position without parts.
    pub(super) fn read_parts(
        generation: u64,
        bytes: &Bytes,
    ) -> Option<Result<Self, PositionError>> {
        (bytes.first() == Some(&HAS_PARTS)).then(|| {
            let truncated = PositionError::Short {
                length: bytes.len() + 8,
            };
            read(generation, &mut &bytes[1..]).ok_or(truncated)
        })
    }
}

fn put(bytes: &mut Vec<u8>, field: &[u8]) {
    bytes.extend_from_slice(&(field.len() as u32).to_le_bytes());
    bytes.extend_from_slice(field);
}

/// Copies each part, because a position is long-lived and must not keep the buffer it was read from
/// alive.
fn read(generation: u64, rest: &mut &[u8]) -> Option<Position> {
    let body = Bytes::copy_from_slice(take(rest)?);
    let count = rest.try_get_u32_le().ok()?;
    let mut parts = BTreeMap::new();
    for _ in 0..count {
        let name = Text::from(str::from_utf8(take(rest)?).ok()?.to_owned());
        let is_present = rest.try_get_u8().ok()? != 0;
        let body = take(rest)?;
        parts.insert(name, is_present.then(|| Bytes::copy_from_slice(body)));
    }
    rest.is_empty().then(|| Position {
        generation,
        body,
        parts: PositionParts(Some(Arc::new(parts))),
    })
}

fn take<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = rest.try_get_u32_le().ok()? as usize;
    rest.split_off(..length)
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Serialize, Deserialize)]
    struct Offset(u64);

    impl TypedPosition for Offset {
        const VERSION: u16 = 1;
        fn covers(&self, other: &Self) -> bool {
            self.0 >= other.0
        }
    }

    fn part_at(part: &str, offset: u64) -> Position {
        Position::for_part(1, part.to_owned(), &Offset(offset)).unwrap()
    }

    fn offset(position: &Position, part: &str) -> Option<u64> {
        let part = position.part(part)?;
        Some(part.decode::<Offset>().unwrap().0)
    }

    #[test]
    fn each_part_keeps_its_last_position() {
        let mut merged = part_at("a/0", 3);
        merged.merge(&part_at("a/1", 7));
        merged.merge(&part_at("a/0", 5));
        assert_eq!(
            (offset(&merged, "a/0"), offset(&merged, "a/1")),
            (Some(5), Some(7))
        );
        assert!(merged.covers::<Offset>(&part_at("a/0", 4)).unwrap());
        assert!(!merged.covers::<Offset>(&part_at("a/1", 8)).unwrap());
        assert!(!merged.covers::<Offset>(&part_at("a/2", 0)).unwrap());
        let decoded = Position::from_bytes(&Bytes::from(merged.to_bytes())).unwrap();
        assert_eq!(decoded, merged);
        for length in 0..merged.to_bytes().len() {
            assert!(
                Position::from_bytes(&Bytes::from(merged.to_bytes()).slice(..length)).is_err()
                    || length == 8
            );
        }
    }

    /// A position is long-lived, and the buffer it was read from may be large.
    #[test]
    fn parts_do_not_keep_their_source_buffer_alive() {
        let buffer = Bytes::from(part_at("orders/7", 5).to_bytes());
        let decoded = Position::from_bytes(&buffer).unwrap();
        assert!(buffer.is_unique());
        assert_eq!(offset(&decoded, "orders/7"), Some(5));
    }

    #[test]
    fn ended_part_is_removed() {
        let mut merged = part_at("a/0", 3);
        merged.merge(&part_at("a/1", 7));
        merged.merge(&Position::part_tombstone(1, "a/0"));
        let rows: Vec<_> = merged
            .rows()
            .map(|(name, row)| (name.to_string(), row.is_some()))
            .collect();
        assert_eq!(rows, [("a/0".to_owned(), false), ("a/1".to_owned(), true)]);
        let settled = merged.settled().unwrap();
        assert_eq!(settled.parts().count(), 1);
        assert_eq!(Position::part_tombstone(1, "a/0").settled(), None);
    }

    #[test]
    fn whole_position_replaces_previous_one_and_keeps_parts() {
        let mut merged = Position::encode(1, &Offset(1));
        merged.merge(&part_at("snapshot", 2));
        merged.merge(&Position::encode(1, &Offset(9)));
        assert_eq!(merged.decode::<Offset>().unwrap().0, 9);
        assert_eq!(offset(&merged, "snapshot"), Some(2));
        assert!(!merged.is_partitioned());
        merged.merge(&Position::encode(2, &Offset(0)));
        assert_eq!(merged, Position::encode(2, &Offset(0)));
    }
}
