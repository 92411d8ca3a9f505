//! The message, the unit of data that flows through a workflow.

use std::{
    collections::{HashMap, hash_map::Entry},
    sync::Arc,
};

use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Payload, Position, Text, detail::MessageDetail};

/// The change operation that a message represents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Operation {
    /// An event without a change operation, for example a webhook call.
    #[default]
    Event,
    /// A row or document was inserted.
    Create,
    /// A row or document was updated.
    Update,
    /// A row or document was deleted.
    Delete,
    /// A row or document read by a snapshot.
    Snapshot,
}

impl Operation {
    /// All operations, ordered by their stored numeric code.
    pub const ALL: [Self; 5] = [
        Self::Event,
        Self::Create,
        Self::Update,
        Self::Delete,
        Self::Snapshot,
    ];

    /// Returns the serialized name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Event => "event",
            Self::Create => "create",
            Self::Update => "update",
            Self::Delete => "delete",
            Self::Snapshot => "snapshot",
        }
    }
}

/// String key-value pairs that accompany a payload, in insertion order. Keys are unique.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageMetadata {
    pairs: Vec<(Text, Text)>,
    /// Typed metadata, accessed through the message.
    pub(crate) detail: Option<Arc<MessageDetail>>,
}

impl MessageMetadata {
    /// Key for the payload's media type, as declared by the sender.
    pub const CONTENT_TYPE: &'static str = "content_type";

    /// Key for whether numbers in the payload's text use a decimal comma: `true` or `false`. Set
    /// only if the source knows. A step that combines sources which differ sets `mixed`.
    pub const DECIMAL_COMMA: &'static str = "decimal_comma";
    /// Present on a CSV row with an unquoted empty field. Its empty strings are missing values for
    /// keys and aggregations.
    pub const CSV_EMPTY_FIELDS: &'static str = "csv_empty_fields";
    /// Present on a replayed row change if a sink that keeps history has received a later change of
    /// the same row.
    pub const OVERTAKEN: &'static str = "overtaken";

    /// Key under which a source records why it could not read a message; see
    /// [`Message::with_unreadable`].
    pub const UNREADABLE: &'static str = "_hermod_unreadable";

    /// Key for the ID of the source that captured a change, if the workflow has several that capture
    /// tables. Those may have the same names on different servers.
    pub const SOURCE: &'static str = "_hermod_source";

    /// Replaces [`Self::SOURCE`] for the first such source, which may once have been the only one.
    pub const FIRST_SOURCE: &'static str = "_hermod_first_source";

    /// Returns the value of [`Self::SOURCE`] or [`Self::FIRST_SOURCE`].
    #[inline]
    pub fn source(&self) -> Option<&Text> {
        self.get(Self::SOURCE)
            .or_else(|| self.get(Self::FIRST_SOURCE))
    }

    /// Returns the value for `name`.
    pub fn get(&self, name: &str) -> Option<&Text> {
        self.pairs
            .iter()
            .find(|(key, _)| *key == name)
            .map(|(_, value)| value)
    }

    /// Sets the value for `name`, replacing any existing one.
    pub fn set(&mut self, name: impl Into<Text>, value: impl Into<Text>) {
        let (name, value) = (name.into(), value.into());
        match self.pairs.iter_mut().find(|(key, _)| *key == name) {
            Some(pair) => pair.1 = value,
            None => self.pairs.push((name, value)),
        }
    }

    /// Removes and returns the value for `name`.
    pub fn remove(&mut self, name: &str) -> Option<Text> {
        let index = self.pairs.iter().position(|(key, _)| *key == name)?;
        Some(self.pairs.remove(index).1)
    }

    /// Iterates over the pairs in insertion order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Text, &Text)> {
        self.pairs.iter().map(|(name, value)| (name, value))
    }

    /// Returns whether there are no pairs.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }
}

/// Collects pairs. A duplicate key keeps the position of its first occurrence and the value of its
/// last.
impl FromIterator<(Text, Text)> for MessageMetadata {
    fn from_iter<I: IntoIterator<Item = (Text, Text)>>(pairs: I) -> Self {
        let mut indexes: HashMap<Text, usize> = HashMap::new();
        let mut metadata = Self::default();
        for (name, value) in pairs {
            match indexes.entry(name) {
                Entry::Occupied(entry) => metadata.pairs[*entry.get()].1 = value,
                Entry::Vacant(entry) => {
                    metadata.pairs.push((entry.key().clone(), value));
                    entry.insert(metadata.pairs.len() - 1);
                }
            }
        }
        metadata
    }
}

/// A message, as read by a source, stored in the log and written by a sink.
///
/// Cloning is cheap: all strings and bytes are shared.
#[derive(Clone, Debug, PartialEq)]
pub struct Message {
    /// Stable identity. Sinks use it as the idempotency key unless the workflow configures another.
    pub id: Text,
    /// The change operation.
    pub operation: Operation,
    /// Database that the message came from; empty if not applicable.
    pub database: Text,
    /// Schema (namespace) within the database; empty if not applicable.
    pub schema: Text,
    /// Table, collection, topic or path; empty if not applicable.
    pub table: Text,
    /// Ordering key. A message without one is ordered relative to the whole stream.
    pub key: Option<Bytes>,
    /// The row or document before the change, as received.
    pub before: Option<Bytes>,
    /// The payload: the row or document after the change, or the event's body.
    pub payload: Payload,
    /// String metadata. Keys that start with `_hermod_` are reserved for the engine.
    pub metadata: MessageMetadata,
    /// Event time in milliseconds since the Unix epoch, if the origin provides it.
    pub event_time_ms: Option<i64>,
    /// Ingest time in milliseconds since the Unix epoch; 0 until the engine sets it.
    pub ingest_time_ms: i64,
    /// The source position immediately after this message. `None` for push sources, for replayed
    /// dead letters, and for messages inside a unit that the source can only resume as a whole.
    pub position: Option<Position>,
}

impl Message {
    /// Creates an event with an ID and a payload.
    pub fn new(id: impl Into<Text>, payload: impl Into<Payload>) -> Self {
        Self {
            id: id.into(),
            operation: Operation::Event,
            database: Text::new(),
            schema: Text::new(),
            table: Text::new(),
            key: None,
            before: None,
            payload: payload.into(),
            metadata: MessageMetadata::default(),
            event_time_ms: None,
            ingest_time_ms: 0,
            position: None,
        }
    }

    /// Sets the operation.
    #[must_use]
    pub fn with_operation(mut self, operation: Operation) -> Self {
        self.operation = operation;
        self
    }

    /// Sets the table.
    #[must_use]
    pub fn with_table(mut self, table: impl Into<Text>) -> Self {
        self.table = table.into();
        self
    }

    /// Sets the ordering key.
    #[must_use]
    pub fn with_key(mut self, key: impl Into<Bytes>) -> Self {
        self.key = Some(key.into());
        self
    }

    /// Sets the position after this message.
    #[must_use]
    pub fn with_position(mut self, position: Position) -> Self {
        self.position = Some(position);
        self
    }

    /// Marks a message that the source could not read exactly. The engine writes it to the
    /// dead-letter queue with `reason` instead of delivering it, and its neighbors are unaffected
    /// (I13).
    ///
    /// The message should hold as much as could be read, because replaying the dead letter delivers
    /// that. If nothing could be read, give it [`Payload::absent`], and a replay fails again.
    /// `reason` names the message and the field, never a value.
    #[must_use]
    pub fn with_unreadable(mut self, reason: impl Into<Text>) -> Self {
        self.metadata.set(MessageMetadata::UNREADABLE, reason);
        self
    }

    /// Returns why the source could not read the message, if it could not.
    pub fn unreadable(&self) -> Option<&Text> {
        self.metadata.get(MessageMetadata::UNREADABLE)
    }

    /// Returns the approximate size of the message in memory and on disk, in bytes.
    pub fn size(&self) -> usize {
        let metadata: usize = self
            .metadata
            .iter()
            .map(|(n, v)| n.len() + v.len() + 8)
            .sum();
        96 + self.id.len()
            + self.database.len()
            + self.schema.len()
            + self.table.len()
            + self.key.as_ref().map_or(0, Bytes::len)
            + self.before.as_ref().map_or(0, Bytes::len)
            + self.payload.size()
            + metadata
            + self
                .metadata
                .detail
                .as_ref()
                .map_or(0, |detail| detail.size())
    }
}
