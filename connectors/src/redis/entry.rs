//! Entries of streams: their ids, how the server writes them, and the messages that they are.

use std::{fmt, str::FromStr};

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Message, Text};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::Map;

use super::protocol::Value;
use crate::unreadable::escaped;

/// The id of an entry: two numbers, `1700000000000-0`. The first is usually the time in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct EntryId {
    first: u64,
    second: u64,
}

impl EntryId {
    /// Comes before every entry.
    pub(super) const ZERO: Self = Self {
        first: 0,
        second: 0,
    };

    /// Earlier times are numbers of somebody's own.
    const TIMES_FROM_MS: u64 = 1_000_000_000_000;

    fn time_ms(self) -> Option<i64> {
        let time = Some(self.first).filter(|first| *first >= Self::TIMES_FROM_MS);
        time.and_then(|time| i64::try_from(time).ok())
    }

    /// Reads an id that the server has written.
    pub(super) fn read(value: &Value) -> Result<Self, ConnectorError> {
        let id = text(value).and_then(|text| text.parse().ok());
        id.ok_or_else(unreadable)
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.first, self.second)
    }
}

impl FromStr for EntryId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (first, second) = text.split_once('-').ok_or(())?;
        Ok(Self {
            first: first.parse().map_err(drop)?,
            second: second.parse().map_err(drop)?,
        })
    }
}

impl Serialize for EntryId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for EntryId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let wrong = |()| de::Error::custom(format!("`{text}` is not the id of an entry"));
        text.parse().map_err(wrong)
    }
}

/// An entry as it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) id: EntryId,
    /// Names with their values, in order; a name may stand several times.
    pub(super) fields: Vec<(Bytes, Bytes)>,
}

impl Entry {
    pub(super) fn size(&self) -> usize {
        let sizes = self
            .fields
            .iter()
            .map(|(name, value)| name.len() + value.len());
        32 + sizes.sum::<usize>()
    }

    /// Makes the message. What stands in the field `payload` is the payload, and the other fields are headers; an entry
    /// without that field is a JSON object of its fields.
    pub(super) fn message(self, stream: &Text, payload: &str) -> Message {
        let id = Text::from(format!("{stream}:{}", self.id));
        let time = self.id.time_ms();
        let found = self.fields.iter().position(|(name, _)| name == payload);
        let mut fields = self.fields;
        let mut message = match found {
            Some(at) => Message::new(id, fields.remove(at).1),
            None => Message::new(id, object(&mut fields)),
        };
        for (name, value) in fields {
            message = if let Ok(name) = Text::try_from(name.clone()) {
                message.with_header(name, value)
            } else {
                let name = escaped(&name);
                let reason = format!(
                    "entry `{}` cannot be read: the field name `{name}` is not valid UTF-8",
                    message.id
                );
                message.with_header(name, value).with_unreadable(reason)
            };
        }
        message.event_time_ms = time;
        message.with_table(stream.clone())
    }
}

/// Takes the fields out that a JSON object can hold: text, under a name that stands once.
fn object(fields: &mut Vec<(Bytes, Bytes)>) -> serde_json::Value {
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

/// Returns the text of an answer.
pub(super) fn text(value: &Value) -> Option<&str> {
    match value {
        Value::Text(bytes) => std::str::from_utf8(bytes).ok(),
        _ => None,
    }
}

/// Entries of one stream, as a server lists them. Of one that was removed while somebody had it in hand, only the id is left.
#[derive(Debug, Default)]
pub(super) struct Listed {
    pub(super) entries: Vec<Entry>,
    pub(super) removed: Vec<EntryId>,
}

impl Listed {
    /// Reads a list of entries.
    pub(super) fn read(list: Value) -> Result<Self, ConnectorError> {
        let mut listed = Self::default();
        let list = sequence(list)?;
        listed.entries.reserve(list.len());
        for item in list {
            if item == Value::Nil {
                // So does version 6.2 list what it claims and does not have.
                continue;
            }
            let mut parts = sequence(item)?.into_iter();
            let (Some(id), Some(fields)) = (parts.next(), parts.next()) else {
                return Err(unreadable());
            };
            let id = EntryId::read(&id)?;
            if fields == Value::Nil {
                listed.removed.push(id);
                continue;
            }
            let mut fields = sequence(fields)?.into_iter();
            let mut pairs = Vec::with_capacity(fields.len() / 2);
            while let (Some(name), Some(value)) = (fields.next(), fields.next()) {
                pairs.push((bytes(name)?, bytes(value)?));
            }
            listed.entries.push(Entry { id, fields: pairs });
        }
        Ok(listed)
    }

    /// Returns the last id of the list.
    pub(super) fn last(&self) -> Option<EntryId> {
        let entries = self.entries.iter().map(|entry| entry.id);
        entries.chain(self.removed.iter().copied()).max()
    }
}

/// Reads what `XREAD` answers: the streams that have something, by their name.
pub(super) fn by_stream(answer: Value) -> Result<Vec<(Bytes, Listed)>, ConnectorError> {
    if answer == Value::Nil {
        return Ok(Vec::new());
    }
    let streams = sequence(answer)?.into_iter().map(|stream| {
        let mut parts = sequence(stream)?.into_iter();
        match (parts.next(), parts.next()) {
            (Some(name), Some(entries)) => Ok((bytes(name)?, Listed::read(entries)?)),
            _ => Err(unreadable()),
        }
    });
    streams.collect()
}

pub(super) fn sequence(value: Value) -> Result<Vec<Value>, ConnectorError> {
    match value {
        Value::Array(values) => Ok(values),
        _ => Err(unreadable()),
    }
}

fn bytes(value: Value) -> Result<Bytes, ConnectorError> {
    match value {
        Value::Text(bytes) => Ok(bytes),
        _ => Err(unreadable()),
    }
}

pub(super) fn unreadable() -> ConnectorError {
    let message = "the server's answer has another form than Redis gives it";
    ConnectorError::new(ErrorKind::Internal, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(fields: &[(&str, &[u8])]) -> Entry {
        let pair = |(name, value): &(&str, &[u8])| {
            (
                Bytes::copy_from_slice(name.as_bytes()),
                Bytes::copy_from_slice(value),
            )
        };
        Entry {
            id: "1700000000000-3".parse().unwrap(),
            fields: fields.iter().map(pair).collect(),
        }
    }

    #[test]
    fn i13_an_invalid_field_name_makes_a_dead_letter_that_names_it() {
        let mut entry = entry(&[("a", b"1")]);
        entry
            .fields
            .push((Bytes::from_static(b"n\xe9"), Bytes::from_static(b"2")));
        let message = entry.message(&"orders".into(), "payload");
        let reason = message.unreadable().unwrap();
        assert!(
            reason.contains("orders:1700000000000-3") && reason.contains(r"`n\xe9`"),
            "{reason}"
        );
    }

    #[test]
    fn ids_are_ordered_as_numbers() {
        let id = |text: &str| text.parse::<EntryId>().unwrap();
        assert!(id("9-1") < id("10-0"));
        assert!(id("10-9") < id("10-10"));
        assert_eq!(
            id("18446744073709551615-0").to_string(),
            "18446744073709551615-0"
        );
        assert!("5".parse::<EntryId>().is_err());
    }

    #[test]
    fn a_payload_has_the_other_fields_as_headers_in_their_order() {
        let fields: &[(&str, &[u8])] = &[("trace", b"\xff"), ("payload", b"{}"), ("trace", b"2")];
        let message = entry(fields).message(&"orders".into(), "payload");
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
    fn without_a_payload_the_fields_are_an_object_and_what_it_cannot_hold_is_not_lost() {
        let fields: &[(&str, &[u8])] = &[("b", b"1"), ("a", b"\xff"), ("b", b"2"), ("c", b"x")];
        let message = entry(fields).message(&"orders".into(), "payload");
        assert_eq!(&message.payload.bytes()[..], br#"{"b":"1","c":"x"}"#);
        let headers: Vec<(&str, &[u8])> = message
            .headers()
            .iter()
            .map(|(n, v)| (&**n, &v[..]))
            .collect();
        assert_eq!(headers, [("a", &b"\xff"[..]), ("b", b"2")]);
    }
}
