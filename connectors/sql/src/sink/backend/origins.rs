//! Tracks which source tables feed each target table.
//!
//! Several source tables may feed one target, and rows do not record where they came from.
//! Truncating one of them at the source must not remove the rows of the others. The sink stores
//! these origins in its fence row so that they survive a restart.

use std::collections::{BTreeSet, HashSet};

use hermod_sdk::{ConnectorError, ErrorKind, Message, SinkContext, fingerprint};

/// A target table and a source table, each identified by a hash of its name.
pub type TableOrigin = (u64, u64);

/// The ID of the sink of `hermod copy`. Each copy is a new workflow, which has checked its target
/// tables for rows before it starts, so it takes them over from earlier copies.
pub const COPY_SINK_ID: &str = "hermod-copy";

/// Limit well above what any target needs. Once it is reached, every table is assumed to be shared.
const ORIGINS_MAX: usize = 65_536;

/// Format version, the first byte of the encoding.
const FORMAT_VERSION: u8 = 1;

/// The set of source-to-target table pairs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableOriginSet(BTreeSet<TableOrigin>);

/// Another sink that uses the same offset table.
#[derive(Clone, Debug)]
pub struct OtherWriter {
    /// The ID of its workflow.
    pub workflow: String,
    /// Its own ID.
    pub sink: String,
    /// The origins in its fence row.
    pub origins: TableOriginSet,
}

impl OtherWriter {
    /// Decodes a fence row. Returns `None` for the asking sink's own, and for one that is unreadable,
    /// which is its owner's to report.
    pub fn from_row(
        cx: &SinkContext,
        workflow: String,
        sink: String,
        bytes: &[u8],
    ) -> Option<Self> {
        let is_own = sink == *cx.sink && (workflow == *cx.workflow || sink == COPY_SINK_ID);
        let origins = TableOriginSet::from_bytes(bytes).ok().filter(|_| !is_own)?;
        Some(Self {
            workflow,
            sink,
            origins,
        })
    }

    /// Returns a hash of its workflow and ID.
    pub(crate) fn id(&self) -> u64 {
        fingerprint(format!("{}\0{}", self.workflow, self.sink).as_bytes())
    }
}

/// Selects the fence rows that have origins, as opposed to offsets and table states.
pub const FENCE_ROWS: &str = "stream = '' AND position IS NOT NULL AND sink NOT LIKE 'table:%'";

/// Returns the origin for a message's source table and the quoted name of its target table.
pub(crate) fn origin(table: &str, message: &Message) -> TableOrigin {
    (fingerprint(table.as_bytes()), source_hash(message))
}

/// Returns the hash that identifies a message's source table.
pub(crate) fn source_hash(message: &Message) -> u64 {
    let source = [&*message.database, &*message.schema, &*message.table];
    fingerprint(source.join("\0").as_bytes())
}

impl TableOriginSet {
    /// Adds an origin to the set.
    pub fn insert(&mut self, origin: TableOrigin) {
        if self.0.len() < ORIGINS_MAX {
            self.0.insert(origin);
        }
    }

    /// Adds other origins. Returns whether any of them was new.
    pub fn merge(&mut self, others: &Self) -> bool {
        let previous_len = self.0.len();
        for other in &others.0 {
            self.insert(*other);
        }
        self.0.len() > previous_len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn contains(&self, origin: TableOrigin) -> bool {
        self.0.contains(&origin)
    }

    /// Returns whether a message's source table feeds any target table.
    pub(crate) fn has_source(&self, message: &Message) -> bool {
        let source = source_hash(message);
        self.0.iter().any(|(_, other)| *other == source)
    }

    /// Returns whether any source table other than a message's feeds a target table.
    pub(crate) fn has_other_source(&self, message: &Message) -> bool {
        let source = source_hash(message);
        self.0.iter().any(|(_, other)| *other != source)
    }

    /// Returns whether any source table that is not among the given hashes feeds a target table.
    pub(crate) fn has_source_outside(&self, sources: &HashSet<u64>) -> bool {
        self.0.iter().any(|(_, source)| !sources.contains(source))
    }

    /// Returns the number of other source tables that are known to feed the target table, up to 2.
    pub(crate) fn other_sources(&self, (table, source): TableOrigin) -> usize {
        let sources = self.0.range((table, 0)..=(table, u64::MAX));
        sources
            .filter(|(_, other)| *other != source)
            .take(2)
            .count()
    }

    /// Returns whether any source table feeds the table with this quoted name.
    pub(crate) fn has_table(&self, table: &str) -> bool {
        self.has_target((fingerprint(table.as_bytes()), 0))
    }

    /// Returns whether any source table feeds the target table.
    pub(crate) fn has_target(&self, origin: TableOrigin) -> bool {
        self.contains(origin) || self.other_sources(origin) > 0
    }

    /// Returns whether the target table may also hold rows from another source table.
    pub(crate) fn is_shared(&self, origin: TableOrigin) -> bool {
        self.other_sources(origin) > 0 || self.0.len() >= ORIGINS_MAX
    }

    /// Serializes the set for the offset table.
    pub fn to_bytes(&self) -> Vec<u8> {
        let numbers = self.0.iter().flat_map(|(table, source)| [table, source]);
        let bytes = numbers.flat_map(|number| number.to_be_bytes());
        [FORMAT_VERSION].into_iter().chain(bytes).collect()
    }

    /// Decodes stored origins. Fence rows written by earlier versions have none.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, ConnectorError> {
        let (numbers, rest) = match bytes {
            [] => return Ok(Self::default()),
            [FORMAT_VERSION, encoded @ ..] => encoded.as_chunks::<8>(),
            _ => (&[][..], bytes),
        };
        let (pairs, remainder) = numbers.as_chunks::<2>();
        if !rest.is_empty() || !remainder.is_empty() {
            let message = "the offset table contains unreadable table origins";
            return Err(
                ConnectorError::new(ErrorKind::Corrupt, message).with_remedy(
                    "UPDATE hermod_tokens SET position = NULL WHERE stream = ''; the next \
                     TRUNCATE will then remove all rows from its target table",
                ),
            );
        }
        let number = |bytes: &[u8; 8]| u64::from_be_bytes(*bytes);
        let pairs = pairs
            .iter()
            .map(|[table, source]| (number(table), number(source)));
        Ok(Self(pairs.collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_round_trip_and_detect_shared_tables() {
        let message = |schema: &str, table: &str| {
            let mut message = Message::new("1", "").with_table(table.to_owned());
            message.schema = schema.to_owned().into();
            message
        };
        let (a, b) = (message("s", "a"), message("s", "b"));
        let mut origins = TableOriginSet::default();
        for (table, message) in [("all", &a), ("all", &b), ("a", &a)] {
            origins.insert(origin(table, message));
        }
        let decoded = TableOriginSet::from_bytes(&origins.to_bytes()).unwrap();
        assert_eq!(decoded, origins);
        assert!(decoded.is_shared(origin("all", &a)) && decoded.is_shared(origin("a", &b)));
        assert!(!decoded.is_shared(origin("a", &a)) && !decoded.is_shared(origin("b", &b)));
        // The hashes must stay stable, because members running other versions read them.
        assert_eq!(
            origin("a", &a),
            (0xaf63_dc4c_8601_ec8c, 0x9362_567e_a396_fcb7)
        );
        assert_eq!(
            TableOriginSet::from_bytes(&[]).unwrap(),
            TableOriginSet::default()
        );
        for corrupt in [&[2][..], &[1, 0], &[1, 0, 0, 0, 0, 0, 0, 0, 0]] {
            assert!(TableOriginSet::from_bytes(corrupt).is_err(), "{corrupt:?}");
        }
    }
}
