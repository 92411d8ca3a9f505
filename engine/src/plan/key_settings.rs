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

/// The entries of the metadata in which sources store headers, by the ID of each source's step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredHeaders(pub(crate) BTreeMap<String, Vec<String>>);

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
                Self::Header(header_entry(header))
            }
            _ => Self::Unstored(hash),
        };
        Some((key, hash))
    }
}

/// Returns whether two `config`s of a source say the same of its messages' keys.
pub fn have_same_key(before: &Map<String, Value>, after: &Map<String, Value>) -> bool {
    SourceKey::of(before) == SourceKey::of(after)
}

/// Returns the entries of the metadata in which a source stores headers. A trailing `*` matches any suffix.
pub(crate) fn stored_headers(config: &Map<String, Value>) -> Vec<String> {
    let patterns = config.get("include_headers").and_then(Value::as_array);
    let patterns = patterns.into_iter().flatten().filter_map(Value::as_str);
    patterns.map(header_entry).collect()
}

fn header_entry(header: &str) -> String {
    format!("header_{}", header.to_ascii_lowercase().replace('-', "_"))
}

/// The step of a workflow's only source may have been renamed.
fn of_step<'a, T>(by_step: &'a BTreeMap<String, T>, step: &str) -> Option<&'a T> {
    let only = by_step.values().next().filter(|_| by_step.len() == 1);
    by_step.get(step).or(only)
}

impl StoredHeaders {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.values().all(Vec::is_empty)
    }

    fn has(&self, step: &str, entry: &str) -> bool {
        let mut patterns = of_step(&self.0, step).into_iter().flatten();
        patterns.any(|pattern| {
            (pattern.strip_suffix('*')).map_or(pattern == entry, |start| entry.starts_with(start))
        })
    }
}

impl KeySettings {
    /// Returns whether these settings can be applied to the messages that others have accepted.
    pub(crate) fn can_rekey(&self, accepted_with: &Self, headers: &StoredHeaders) -> bool {
        let is_known = |(step, key): (&String, &SourceKey)| match key {
            _ if accepted_with
                .of_source(step)
                .is_none_or(|before| before == key) =>
            {
                true
            }
            SourceKey::Field(_) | SourceKey::Metadata(_) => true,
            // Messages without a key make all later ones wait anyway.
            SourceKey::Header(entry) => {
                headers.has(step, entry)
                    || accepted_with.of_source(step) == Some(&SourceKey::Default)
            }
            SourceKey::Default | SourceKey::Unstored(_) => false,
        };
        self.fingerprint == accepted_with.fingerprint
            || (!self.sources.is_empty() && self.sources.iter().all(is_known))
    }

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

    fn of_source(&self, step: &str) -> Option<&SourceKey> {
        if self.fingerprint == 0 {
            return Some(&SourceKey::Default);
        }
        of_step(&self.sources, step)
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
    fn i13_only_stored_data_gives_waiting_messages_a_new_key() {
        let before = settings(&json!({"key_field": "id"}));
        let config = json!({"include_headers": ["X-Shop", "X-Tenant-*"]});
        let stored_by = |step: &str, other: &str| {
            let patterns = stored_headers(config.as_object().unwrap());
            StoredHeaders([(step.to_owned(), patterns), (other.to_owned(), Vec::new())].into())
        };
        let stored = stored_by("in", "other");

        for (header, is_stored) in [("x-shop", true), ("X-Tenant-Id", true), ("X-Shops", false)] {
            let after = settings(&json!({"key_header": header}));
            assert_eq!(after.can_rekey(&before, &stored), is_stored, "{header}");
            assert!(!after.can_rekey(&before, &stored_by("other", "in")));
        }
        assert!(
            settings(&json!({"key_field": "other"})).can_rekey(&before, &StoredHeaders::default())
        );
        assert!(!KeySettings::default().can_rekey(&before, &stored));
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
