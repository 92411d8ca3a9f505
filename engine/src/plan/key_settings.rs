//! The settings by which a workflow's sources give messages their keys.

use std::collections::BTreeMap;

use bytes::Bytes;
use hermod_sdk::{Message, fingerprint};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{LaneKey, is_empty};

/// The keys of a source's `config` that say what a message's key is.
const KEY_OPTIONS: [&str; 4] = ["key", "key_field", "key_header", "key_metadata"];

/// The settings of all sources.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeySettings {
    /// It is 0 if there are none.
    pub(crate) fingerprint: u64,
    /// By the ID of each source's step, if any has settings. Release 0.5.0 stored only the fingerprint.
    pub(crate) sources: BTreeMap<String, SourceKey>,
}

/// Where one source finds the key of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SourceKey {
    /// Where a source of its kind does without settings.
    Default,
    /// At a path in the payload.
    Field(String),
    /// In an entry of the metadata.
    Metadata(String),
    /// In a header of the request. Some are stored in an entry of the metadata, whose name this is.
    Header(String),
    /// In something that is not stored with the message. The number identifies it.
    Unstored(u64),
}

/// The key that other settings would have given a message cannot be computed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct UnknownKey;

impl SourceKey {
    /// Returns the settings in a source's `config` with their fingerprint, if it has any.
    pub(crate) fn of(config: &Map<String, Value>) -> Option<(Self, u64)> {
        let options: Vec<(&String, &Value)> = KEY_OPTIONS
            .iter()
            .filter_map(|name| config.get_key_value(*name))
            .filter(|(_, value)| !is_empty(value))
            .collect();
        let hash = options
            .iter()
            .map(|(name, value)| fingerprint(format!("{name}={value}").as_bytes()))
            .reduce(u64::wrapping_add)?;

        let key = match options.as_slice() {
            [(name, Value::String(path))] if *name == "key_field" => Self::Field(path.clone()),
            [(name, Value::String(entry))] if *name == "key_metadata" => {
                Self::Metadata(entry.clone())
            }
            [(name, Value::String(header))] if *name == "key_header" => {
                let header = header.to_ascii_lowercase().replace('-', "_");
                Self::Header(format!("header_{header}"))
            }
            _ => Self::Unstored(hash),
        };
        Some((key, hash))
    }
}

impl KeySettings {
    /// Returns the key that these settings would have given a message that was accepted with others.
    /// `source` is the step at which it entered, unless a stateful step or a replay has made it.
    pub(crate) fn key_of(
        &self,
        message: &Message,
        source: Option<&str>,
        accepted_with: &Self,
    ) -> Result<Option<Bytes>, UnknownKey> {
        if self.fingerprint == accepted_with.fingerprint {
            return Ok(message.key.clone());
        }

        let source = source.ok_or(UnknownKey)?;
        match self.of_source(source) {
            own @ Some(_) if own == accepted_with.of_source(source) => Ok(message.key.clone()),
            Some(SourceKey::Field(path)) => Ok(LaneKey::Payload(path.clone()).value_of(message)),
            Some(SourceKey::Metadata(name)) => {
                Ok(LaneKey::Metadata(name.clone()).value_of(message))
            }
            Some(SourceKey::Header(name)) => {
                // The stored text joins repeated headers, and repairs their encoding.
                let stored = LaneKey::Metadata(name.clone()).value_of(message);
                let exact = stored.filter(|text| text.is_ascii() && !text.contains(&b','));
                exact.map(Some).ok_or(UnknownKey)
            }
            Some(SourceKey::Default | SourceKey::Unstored(_)) | None => Err(UnknownKey),
        }
    }

    /// The step of a workflow's only source may have been renamed.
    fn of_source(&self, step: &str) -> Option<&SourceKey> {
        if self.fingerprint == 0 {
            return Some(&SourceKey::Default);
        }

        let only = (self.sources.values().next()).filter(|_| self.sources.len() == 1);
        self.sources.get(step).or(only)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn settings(config: &Value) -> KeySettings {
        let (key, fingerprint) = SourceKey::of(config.as_object().unwrap()).unwrap();
        KeySettings {
            fingerprint,
            sources: [
                ("in".to_owned(), key),
                ("other".to_owned(), SourceKey::Default),
            ]
            .into(),
        }
    }

    #[test]
    fn i4_a_key_is_computed_only_from_what_the_message_has() {
        let mut message = Message::new("1", r#"{"order":{"id":7}}"#).with_key("old");
        message.metadata.set("tenant", "acme");
        message.metadata.set("header_x_shop", "north");
        message.metadata.set("header_x_twice", "a, b");
        let before = settings(&json!({"key_header": "X-Customer"}));
        let key = |text: &'static str| Ok(Some(Bytes::from(text)));

        let table = [
            (json!({"key_field": "order.id"}), Some("in"), key("7")),
            (json!({"key_field": "missing"}), Some("in"), Ok(None)),
            (json!({"key_metadata": "tenant"}), Some("in"), key("acme")),
            (json!({"key_header": "X-Customer"}), None, key("old")),
            (json!({"key_header": "X-Shop"}), Some("in"), key("north")),
            (
                json!({"key_header": "X-Twice"}),
                Some("in"),
                Err(UnknownKey),
            ),
            (json!({"key_field": "order.id"}), Some("other"), key("old")),
            (
                json!({"key_header": "X-Order"}),
                Some("in"),
                Err(UnknownKey),
            ),
            (json!({"key_field": "order.id"}), None, Err(UnknownKey)),
            (
                json!({"key_field": "order.id"}),
                Some("renamed"),
                Err(UnknownKey),
            ),
        ];
        for (config, source, expected) in table {
            let found = settings(&config).key_of(&message, source, &before);
            assert_eq!(found, expected, "{config} {source:?}");
        }
    }
}
