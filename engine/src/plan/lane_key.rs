//! The partitioning key that assigns a message to a lane.

use std::{
    fmt,
    hash::{DefaultHasher, Hash, Hasher},
};

use hermod_sdk::{Message, Payload, get_path};
use serde_json::Value;

/// The valid key forms, for error messages.
const VALID_FORMS: &str =
    "a path into the payload such as `customer.id`, `key`, `@id`, or `@metadata.NAME`";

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
}

impl fmt::Display for LaneKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key => f.write_str("key"),
            Self::Id => f.write_str("@id"),
            Self::Metadata(name) => write!(f, "@metadata.{name}"),
            Self::Payload(path) => f.write_str(path),
        }
    }
}

/// The lane assignment of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LaneRoute {
    /// The lane with this index.
    Lane(usize),
    /// The message affects other keys, or unknown ones. All lanes finish their earlier messages,
    /// then wait until it is written.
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
            _ => Err(format!("`{text}` is not a valid key; use {VALID_FORMS}")),
        }
    }

    /// Returns whether the key is read from the payload, which must then be JSON.
    pub(crate) fn is_in_payload(&self) -> bool {
        matches!(self, Self::Payload(_))
    }

    /// Returns the lane for a message from `source`. Messages without the key share the first lane.
    pub(crate) fn route(&self, source: &str, message: &Message, lanes: usize) -> LaneRoute {
        if message.table_event().is_some() {
            return LaneRoute::Barrier;
        }
        let hash = |key: &[u8]| {
            let mut hasher = DefaultHasher::new();
            (source, key).hash(&mut hasher);
            hasher.finish()
        };
        let key_hash = match self {
            Self::Key => message.key.as_deref().map(hash),
            Self::Id => Some(hash(message.id.as_bytes())),
            Self::Metadata(name) => message
                .metadata
                .get(name)
                .map(|value| hash(value.as_bytes())),
            Self::Payload(path) => {
                let is_absent = message.payload.is_absent();
                // Cheap: the bytes are shared, and the parsed value is not kept.
                let row = if is_absent {
                    message.before.clone().map(Payload::from)
                } else {
                    Some(message.payload.clone())
                };
                let key = row.and_then(|mut row| text_at(row.value().ok()?, path));
                if key.is_none() && is_absent {
                    // I4: a delete that carries only the row's identity must not overtake earlier
                    // writes to that row.
                    return LaneRoute::Barrier;
                }
                key.map(|key| hash(key.as_bytes()))
            }
        };
        LaneRoute::Lane(key_hash.map_or(0, |hash| (hash % lanes.max(1) as u64) as usize))
    }
}

/// Returns the value at a path as a string, so that a number and its string form are the same key.
fn text_at(root: &Value, path: &str) -> Option<String> {
    match get_path(root, path)? {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::TableEvent;

    use super::*;

    fn route(key: &str, message: &Message) -> LaneRoute {
        let key = LaneKey::parse(key).unwrap();
        key.route("in", message, 32)
    }

    #[test]
    fn i4_same_key_maps_to_same_lane() {
        let first = Message::new("1", r#"{"customer":{"id":7},"n":1}"#).with_key("a");
        let second = Message::new("2", r#"{"customer":{"id":"7"},"n":2}"#).with_key("b");
        assert_eq!(route("customer.id", &first), route("customer.id", &second));
        assert_ne!(route("n", &first), route("n", &second));
        assert_ne!(route("key", &first), route("key", &second));
        assert_eq!(route("key", &first), route("@key", &first));
        for message in [&first, &second] {
            assert_eq!(route("nothing.here", message), LaneRoute::Lane(0));
            assert_eq!(route("@metadata.tenant", message), LaneRoute::Lane(0));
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
    fn rejects_invalid_keys() {
        for text in ["@metadata.", "@operation", "@"] {
            assert!(
                LaneKey::parse(text).unwrap_err().contains(VALID_FORMS),
                "{text}"
            );
        }
    }
}
