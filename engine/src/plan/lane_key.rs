//! The key by which a sink's messages are kept in order.

use std::fmt;

use bytes::Bytes;
use hermod_sdk::{Message, Operation, Payload, fingerprint, get_path};
use serde_json::Value;

/// The valid key forms, for error messages.
const VALID_FORMS: &str =
    "a path into the payload such as `customer.id`, `key`, `@id`, or `@metadata.NAME`";

/// The metadata that marks the delete and the create into which a source has split an update of a
/// row's key.
const CASCADE_MARK: &str = "_hermod_cascade";
const KEY_CHANGE: &str = "key_change";

/// The part of a message used as its key. Messages with the same key are written in log order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LaneKey {
    /// The message's own key.
    Key,
    /// The message ID.
    Id,
    /// A metadata entry.
    Metadata(String),
    /// A value in the payload.
    Payload(String),
    /// All messages stay in one order.
    Total,
    /// No message waits for another.
    Unordered,
}

impl fmt::Display for LaneKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key => f.write_str("key"),
            Self::Id => f.write_str("@id"),
            Self::Metadata(name) => write!(f, "@metadata.{name}"),
            Self::Payload(path) => f.write_str(path),
            Self::Total => f.write_str("@total"),
            Self::Unordered => f.write_str("@unordered"),
        }
    }
}

/// The messages that a message must stay in order with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LaneRoute {
    /// Those whose key has this hash.
    Key(u64),
    /// The others without a key.
    Keyless,
    /// None.
    Free,
    /// All, because the message affects other keys, or unknown ones.
    Barrier,
}

impl LaneKey {
    /// Parses a key as written in a workflow definition.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let Some(builtin) = text.strip_prefix('@') else {
            return Ok(match text {
                "key" => Self::Key,
                path => Self::Payload(path.to_owned()),
            });
        };
        let metadata = builtin.strip_prefix("metadata.");
        match (builtin, metadata.filter(|name| !name.is_empty())) {
            ("key", _) => Ok(Self::Key),
            ("id", _) => Ok(Self::Id),
            (_, Some(name)) => Ok(Self::Metadata(name.to_owned())),
            _ => Err(format!("`{text}` is not a valid key. Use {VALID_FORMS}")),
        }
    }

    /// Returns whether the key is read from the payload, which must then be JSON.
    pub(crate) fn is_in_payload(&self) -> bool {
        matches!(self, Self::Payload(_))
    }

    /// Returns a message's key, if it has one.
    pub(crate) fn value_of(&self, message: &Message) -> Option<Bytes> {
        match self {
            Self::Key => message.key.clone(),
            Self::Id => Some(message.id.as_bytes().clone()),
            Self::Metadata(name) => message
                .metadata
                .get(name)
                .map(|value| value.as_bytes().clone()),
            Self::Payload(path) if message.payload.is_absent() => text_before(message, path),
            // Cheap: the bytes are shared, and the parsed value is not kept.
            Self::Payload(path) => text_at(message.payload.clone(), path),
            Self::Total | Self::Unordered => None,
        }
    }

    pub(crate) fn route(&self, message: &Message) -> LaneRoute {
        if message.table_event().is_some() {
            return LaneRoute::Barrier;
        }
        if *self == Self::Unordered {
            return LaneRoute::Free;
        }

        let key = self.value_of(message);
        if self.may_change_key(message, key.as_ref()) {
            return LaneRoute::Barrier;
        }
        // Parked records store the hash, so it must not change between releases.
        key.map_or(LaneRoute::Keyless, |key| LaneRoute::Key(fingerprint(&key)))
    }

    /// I4: returns whether earlier changes of the message's row may be queued under another key.
    fn may_change_key(&self, message: &Message, key: Option<&Bytes>) -> bool {
        if message
            .metadata
            .get(CASCADE_MARK)
            .is_some_and(|mark| *mark == KEY_CHANGE)
        {
            return true;
        }
        let Self::Payload(path) = self else {
            return false;
        };

        // A delete may carry only the row's identity.
        let is_delete = message.payload.is_absent() || message.operation == Operation::Delete;
        (is_delete && key.is_none())
            || text_before(message, path).is_some_and(|before| Some(&before) != key)
    }
}

fn text_before(message: &Message, path: &str) -> Option<Bytes> {
    text_at(Payload::from(message.before.clone()?), path)
}

/// Returns the value at a path as a string, so that a number and its string form are the same key.
fn text_at(mut row: Payload, path: &str) -> Option<Bytes> {
    match get_path(row.value().ok()?, path)? {
        Value::Null => None,
        Value::String(text) => Some(text.clone().into()),
        other => Some(other.to_string().into()),
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::TableEvent;

    use super::*;

    fn route(key: &str, message: &Message) -> LaneRoute {
        let key = LaneKey::parse(key).unwrap();
        key.route(message)
    }

    #[test]
    fn i4_same_key_maps_to_same_queue() {
        let first = Message::new("1", r#"{"customer":{"id":7},"n":1}"#).with_key("a");
        let second = Message::new("2", r#"{"customer":{"id":"7"},"n":2}"#).with_key("b");
        assert_eq!(route("customer.id", &first), route("customer.id", &second));
        assert_ne!(route("n", &first), route("n", &second));
        assert_ne!(route("key", &first), route("key", &second));
        assert_eq!(route("key", &first), route("@key", &first));
        for message in [&first, &second] {
            assert_eq!(route("nothing.here", message), LaneRoute::Keyless);
            assert_eq!(route("@metadata.tenant", message), LaneRoute::Keyless);
        }
    }

    #[test]
    fn i4_delete_follows_earlier_writes_to_its_row() {
        let written = Message::new("1", r#"{"customer":7}"#);
        let mut deleted = Message::new("1", "");
        deleted.payload = Payload::absent();
        assert_eq!(route("customer", &deleted), LaneRoute::Barrier);
        deleted.before = Some(r#"{"customer":7}"#.into());
        assert_eq!(route("customer", &deleted), route("customer", &written));
        let event = Message::of_table("t", TableEvent::truncate(false, false));
        assert_eq!(route("key", &event), LaneRoute::Barrier);
    }

    #[test]
    fn i4_key_change_is_a_barrier() {
        let mut moved = Message::new("1", r#"{"id":1,"customer":8}"#);
        moved.before = Some(r#"{"id":1,"customer":7}"#.into());
        assert_eq!(route("customer", &moved), LaneRoute::Barrier);
        assert_ne!(route("id", &moved), LaneRoute::Barrier);
    }

    #[test]
    fn rejects_invalid_keys() {
        for text in ["@metadata.", "@operation", "@"] {
            assert!(
                LaneKey::parse(text).unwrap_err().contains(VALID_FORMS),
                "{text}"
            );
        }
    }
}
