//! Stream entries: IDs, reply parsing and conversion to messages.

use std::{fmt, str::FromStr};

use bytes::Bytes;
use hermod_connectors_kit::unreadable::escaped;
use hermod_sdk::{ConnectorError, ErrorKind, Message, Text};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::Map;

use super::protocol::RespValue;

/// A stream entry ID such as `1700000000000-0`. The first number is usually a timestamp in
/// milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RedisEntryId {
    millis: u64,
    sequence: u64,
}

impl RedisEntryId {
    /// Returns whether the ID looks like one that the server derived from its clock.
    pub(crate) fn is_timestamp(self) -> bool {
        self.millis > 1_000_000_000_000
    }

    /// Sorts before every entry.
    pub(crate) const ZERO: Self = Self {
        millis: 0,
        sequence: 0,
    };

    /// Smaller values are treated as application-assigned IDs rather than timestamps.
    const MIN_TIMESTAMP_MS: u64 = 1_000_000_000_000;

    fn time_ms(self) -> Option<i64> {
        let time = Some(self.millis).filter(|millis| *millis >= Self::MIN_TIMESTAMP_MS);
        time.and_then(|time| i64::try_from(time).ok())
    }

    /// Parses an ID from a reply.
    pub(crate) fn from_reply(value: &RespValue) -> Result<Self, ConnectorError> {
        let id = text(value).and_then(|text| text.parse().ok());
        id.ok_or_else(unexpected_reply)
    }
}

impl fmt::Display for RedisEntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.millis, self.sequence)
    }
}

impl FromStr for RedisEntryId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (millis, sequence) = text.split_once('-').ok_or(())?;
        Ok(Self {
            millis: millis.parse().map_err(drop)?,
            sequence: sequence.parse().map_err(drop)?,
        })
    }
}

impl Serialize for RedisEntryId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for RedisEntryId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let invalid = |()| de::Error::custom(format!("`{text}` is not a valid stream entry ID"));
        text.parse().map_err(invalid)
    }
}

/// An entry read from a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RedisStreamEntry {
    pub(crate) id: RedisEntryId,
    /// Field names and values, in order. Names may repeat.
    pub(crate) fields: Vec<(Bytes, Bytes)>,
}

impl RedisStreamEntry {
    pub(crate) fn size(&self) -> usize {
        let sizes = self
            .fields
            .iter()
            .map(|(name, value)| name.len() + value.len());
        32 + sizes.sum::<usize>()
    }

    /// Converts the entry into a message. The field named by `payload_field` becomes the payload and the
    /// other fields become headers. Without that field, the payload is a JSON object of the entry's
    /// fields.
    pub(crate) fn into_message(self, stream: &Text, payload_field: &str) -> Message {
        let id = Text::from(format!("{stream}:{}", self.id));
        let time = self.id.time_ms();
        let payload_index = self
            .fields
            .iter()
            .position(|(name, _)| name == payload_field);
        let mut fields = self.fields;
        let mut message = match payload_index {
            Some(index) => Message::new(id, fields.remove(index).1),
            None => Message::new(id, take_json_fields(&mut fields)),
        };
        for (name, value) in fields {
            message = if let Ok(name) = Text::try_from(name.clone()) {
                message.with_header(name, value)
            } else {
                let name = escaped(&name);
                let reason = format!(
                    "cannot read entry `{}`: the field name `{name}` is not valid UTF-8",
                    message.id
                );
                message.with_header(name, value).with_unreadable(reason)
            };
        }
        message.event_time_ms = time;
        message.with_table(stream.clone())
    }
}

/// Moves the fields that JSON can represent into an object: UTF-8 names and values, and only the
/// first occurrence of each name.
fn take_json_fields(fields: &mut Vec<(Bytes, Bytes)>) -> serde_json::Value {
    let mut object = Map::new();
    fields.retain(|(name, value)| {
        let pair = (std::str::from_utf8(name), std::str::from_utf8(value));
        let (Ok(name), Ok(value)) = pair else {
            return true;
        };
        if object.contains_key(name) {
            return true;
        }
        object.insert(name.to_owned(), value.into());
        false
    });
    object.into()
}

/// Returns a reply as a string, if it is one.
pub(crate) fn text(value: &RespValue) -> Option<&str> {
    match value {
        RespValue::Text(bytes) => std::str::from_utf8(bytes).ok(),
        _ => None,
    }
}

/// Entries of one stream, as returned by the server. For pending entries that have been deleted,
/// only the ID remains.
#[derive(Debug, Default)]
pub(crate) struct RedisEntryList {
    pub(crate) entries: Vec<RedisStreamEntry>,
    pub(crate) removed: Vec<RedisEntryId>,
}

impl RedisEntryList {
    /// Parses an array of entries.
    pub(crate) fn from_reply(list: RespValue) -> Result<Self, ConnectorError> {
        let mut entry_list = Self::default();
        let list = expect_array(list)?;
        entry_list.entries.reserve(list.len());
        for item in list {
            if item == RespValue::Nil {
                // Redis 6.2 returns nil for a claimed entry that no longer exists.
                continue;
            }
            let mut parts = expect_array(item)?.into_iter();
            let (Some(id), Some(fields)) = (parts.next(), parts.next()) else {
                return Err(unexpected_reply());
            };
            let id = RedisEntryId::from_reply(&id)?;
            if fields == RespValue::Nil {
                entry_list.removed.push(id);
                continue;
            }
            let mut fields = expect_array(fields)?.into_iter();
            let mut pairs = Vec::with_capacity(fields.len() / 2);
            while let (Some(name), Some(value)) = (fields.next(), fields.next()) {
                pairs.push((expect_bytes(name)?, expect_bytes(value)?));
            }
            entry_list
                .entries
                .push(RedisStreamEntry { id, fields: pairs });
        }
        Ok(entry_list)
    }

    /// Returns the highest ID in the list.
    pub(crate) fn last_id(&self) -> Option<RedisEntryId> {
        let entries = self.entries.iter().map(|entry| entry.id);
        entries.chain(self.removed.iter().copied()).max()
    }
}

/// Parses an `XREAD` reply into the entries of each stream that has any, by stream name.
pub(crate) fn parse_xread_reply(
    reply: RespValue,
) -> Result<Vec<(Bytes, RedisEntryList)>, ConnectorError> {
    if reply == RespValue::Nil {
        return Ok(Vec::new());
    }
    let streams = expect_array(reply)?.into_iter().map(|stream| {
        let mut parts = expect_array(stream)?.into_iter();
        match (parts.next(), parts.next()) {
            (Some(name), Some(entries)) => {
                Ok((expect_bytes(name)?, RedisEntryList::from_reply(entries)?))
            }
            _ => Err(unexpected_reply()),
        }
    });
    streams.collect()
}

pub(crate) fn expect_array(value: RespValue) -> Result<Vec<RespValue>, ConnectorError> {
    match value {
        RespValue::Array(values) => Ok(values),
        _ => Err(unexpected_reply()),
    }
}

fn expect_bytes(value: RespValue) -> Result<Bytes, ConnectorError> {
    match value {
        RespValue::Text(bytes) => Ok(bytes),
        _ => Err(unexpected_reply()),
    }
}

pub(crate) fn unexpected_reply() -> ConnectorError {
    let message = "the server sent a reply in an unexpected format";
    ConnectorError::new(ErrorKind::Internal, message)
}

/// Returns a text field of a reply that alternates names and values.
pub(crate) fn field<'a>(reply: &'a RespValue, name: &str) -> Option<&'a str> {
    let mut pairs = reply.as_array()?.as_chunks::<2>().0.iter();
    text(&pairs.find(|pair| text(&pair[0]) == Some(name))?[1])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(fields: &[(&str, &[u8])]) -> RedisStreamEntry {
        let pair = |(name, value): &(&str, &[u8])| {
            (
                Bytes::copy_from_slice(name.as_bytes()),
                Bytes::copy_from_slice(value),
            )
        };
        RedisStreamEntry {
            id: "1700000000000-3".parse().unwrap(),
            fields: fields.iter().map(pair).collect(),
        }
    }

    #[test]
    fn i13_invalid_field_name_is_named_in_dead_letter() {
        let mut entry = entry(&[("a", b"1")]);
        entry
            .fields
            .push((Bytes::from_static(b"n\xe9"), Bytes::from_static(b"2")));
        let message = entry.into_message(&"orders".into(), "payload");
        let reason = message.unreadable().unwrap();
        assert!(
            reason.contains("orders:1700000000000-3") && reason.contains(r"`n\xe9`"),
            "{reason}"
        );
    }

    #[test]
    fn ids_sort_numerically() {
        let id = |text: &str| text.parse::<RedisEntryId>().unwrap();
        assert!(id("9-1") < id("10-0"));
        assert!(id("10-9") < id("10-10"));
        assert_eq!(
            id("18446744073709551615-0").to_string(),
            "18446744073709551615-0"
        );
        assert!("5".parse::<RedisEntryId>().is_err());
    }

    #[test]
    fn other_fields_become_headers_in_order() {
        let fields: &[(&str, &[u8])] = &[("trace", b"\xff"), ("payload", b"{}"), ("trace", b"2")];
        let message = entry(fields).into_message(&"orders".into(), "payload");
        assert_eq!(message.id, "orders:1700000000000-3");
        assert_eq!(&message.payload.bytes()[..], b"{}");
        assert_eq!(message.event_time_ms, Some(1_700_000_000_000));
        let headers: Vec<(&str, &[u8])> = message
            .headers()
            .iter()
            .map(|(n, v)| (&**n, &v[..]))
            .collect();
        assert_eq!(headers, [("trace", &b"\xff"[..]), ("trace", b"2")]);
    }

    #[test]
    fn entry_without_payload_field_becomes_json_object_and_headers() {
        let fields: &[(&str, &[u8])] = &[("b", b"1"), ("a", b"\xff"), ("b", b"2"), ("c", b"x")];
        let message = entry(fields).into_message(&"orders".into(), "payload");
        assert_eq!(&message.payload.bytes()[..], br#"{"b":"1","c":"x"}"#);
        let headers: Vec<(&str, &[u8])> = message
            .headers()
            .iter()
            .map(|(n, v)| (&**n, &v[..]))
            .collect();
        assert_eq!(headers, [("a", &b"\xff"[..]), ("b", b"2")]);
    }
}
