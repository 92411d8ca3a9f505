//! The settings by which a workflow's sources give messages their keys.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use hermod_sdk::{Message, fingerprint, internal::stored_header};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{LaneKey, is_empty};

/// The keys of a source's `config` that say what a message's key is.
const KEY_OPTIONS: [&str; 4] = ["key", "key_field", "key_header", "key_metadata"];

/// I9: for how many keys a stored header may stand. Each costs a run of the steps.
const HEADER_KEYS_MAX: usize = 64;

/// The settings of all sources.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeySettings {
    /// It is 0 if there are none.
    pub(crate) fingerprint: u64,
    /// By the ID of each source's step, if any has settings. Release 0.5.0 stored only the fingerprint.
    pub(crate) sources: BTreeMap<String, SourceKey>,
}

/// The headers that sources store in the metadata, by the ID of each source's step.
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
    /// In the request's header with this lowercase name. Some are stored in the metadata.
    Header(String),
    /// In something that is not stored with the message. The number identifies it.
    Unstored(u64),
}

/// The settings with which a message was accepted.
#[derive(Clone, Copy)]
pub(crate) struct AcceptedWith<'a> {
    pub(crate) keys: &'a KeySettings,
    pub(crate) headers: &'a StoredHeaders,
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
                Self::Header(header.to_ascii_lowercase())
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

/// Returns the lowercase names of the headers that a source stores. A trailing `*` matches any suffix.
pub(crate) fn stored_headers(config: &Map<String, Value>) -> Vec<String> {
    let patterns = config.get("include_headers").and_then(Value::as_array);
    let patterns = patterns.into_iter().flatten().filter_map(Value::as_str);
    patterns.map(str::to_ascii_lowercase).collect()
}

fn header_keys(text: &str) -> Result<Vec<Option<Bytes>>, UnknownKey> {
    let values = stored_header::first_values(text).take(HEADER_KEYS_MAX + 1);
    let keys: Vec<Option<Bytes>> = values.map(Some).collect();
    if keys.len() > HEADER_KEYS_MAX {
        return Err(UnknownKey);
    }
    Ok(keys)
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

    fn has(&self, step: &str, header: &str) -> bool {
        let mut patterns = of_step(&self.0, step).into_iter().flatten();
        let is_listed = patterns.any(|pattern| {
            (pattern.strip_suffix('*')).map_or(pattern == header, |start| header.starts_with(start))
        });
        is_listed && stored_header::has_entry(header)
    }
}

impl KeySettings {
    /// Returns whether these settings can be applied to the messages that others have accepted.
    pub(crate) fn can_rekey(&self, accepted_with: AcceptedWith<'_>) -> bool {
        let AcceptedWith { keys, headers } = accepted_with;
        let is_known = |(step, key): (&String, &SourceKey)| match (keys.of_source(step), key) {
            (None, _) | (_, SourceKey::Field(_) | SourceKey::Metadata(_)) => true,
            (Some(before), _) if before == key => true,
            // Messages without a key make all later ones wait anyway.
            (Some(SourceKey::Default), SourceKey::Header(_)) => true,
            (_, SourceKey::Header(header)) => headers.has(step, header),
            (_, SourceKey::Default | SourceKey::Unstored(_)) => false,
        };
        self.fingerprint == keys.fingerprint
            || (!self.sources.is_empty() && self.sources.iter().all(is_known))
    }

    /// Returns each key that these settings may have given a message that was accepted with others.
    /// `source` is the step at which it entered, if that is a source and still exists.
    pub(crate) fn keys_of(
        &self,
        message: &Message,
        source: Option<&str>,
        accepted_with: AcceptedWith<'_>,
    ) -> Result<Vec<Option<Bytes>>, UnknownKey> {
        let AcceptedWith { keys, headers } = accepted_with;
        if self.fingerprint == keys.fingerprint {
            return Ok(vec![message.key.clone()]);
        }

        let source = source.ok_or(UnknownKey)?;
        let key = match self.of_source(source) {
            own @ Some(_) if own == keys.of_source(source) => message.key.clone(),
            Some(SourceKey::Field(path)) => LaneKey::Payload(path.clone()).value_of(message),
            Some(SourceKey::Metadata(name)) => LaneKey::Metadata(name.clone()).value_of(message),
            Some(SourceKey::Header(header)) => {
                match message.metadata.get(&stored_header::entry_of(header)) {
                    Some(text) => return header_keys(text),
                    None if headers.has(source, header) => {
                        return Ok(vec![None, Some(stored_header::MASKED_KEY.into())]);
                    }
                    None => return Err(UnknownKey),
                }
            }
            Some(SourceKey::Default | SourceKey::Unstored(_)) | None => return Err(UnknownKey),
        };
        Ok(vec![key])
    }

    /// Returns the key of a stateful step's output, and those that these settings find in it.
    /// The step's input is gone, so they miss a key whose field an earlier step has changed.
    pub(crate) fn keys_of_output(
        &self,
        message: &Message,
        accepted_with: AcceptedWith<'_>,
    ) -> Result<Vec<Option<Bytes>>, UnknownKey> {
        if self.sources.is_empty() {
            return self.keys_of(message, None, accepted_with);
        }

        let mut keys: BTreeSet<Option<Bytes>> = [message.key.clone()].into();
        for step in self.sources.keys() {
            let found = self.keys_of(message, Some(step), accepted_with)?;
            keys.extend(found.into_iter().flatten().map(Some));
        }
        Ok(keys.into_iter().collect())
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

    fn stored_by(step: &str, other: &str) -> StoredHeaders {
        let config = json!({"include_headers": ["X-Shop", "X-Tenant-*", "ce-*"]});
        let patterns = stored_headers(config.as_object().unwrap());
        StoredHeaders([(step.to_owned(), patterns), (other.to_owned(), Vec::new())].into())
    }

    #[test]
    fn i13_only_stored_data_gives_waiting_messages_a_new_key() {
        let keys = &settings(&json!({"key_field": "id"}));
        let can_rekey = |after: &KeySettings, headers: &StoredHeaders| {
            after.can_rekey(AcceptedWith { keys, headers })
        };
        let stored = stored_by("in", "other");

        for (header, is_stored) in [
            ("x-shop", true),
            ("X-Tenant-Id", true),
            ("X-Shops", false),
            ("x_shop", false),
            ("X-Tenant-Session", false),
            ("ce-subject", false),
        ] {
            let after = settings(&json!({"key_header": header}));
            assert_eq!(can_rekey(&after, &stored), is_stored, "{header}");
            assert!(!can_rekey(&after, &stored_by("other", "in")));
        }
        let by_field = settings(&json!({"key_field": "other"}));
        assert!(can_rekey(&by_field, &StoredHeaders::default()));
        assert!(!can_rekey(&KeySettings::default(), &stored));
    }

    #[test]
    fn i4_a_key_is_computed_only_from_what_the_message_has() {
        let mut message = Message::new("1", r#"{"order":{"id":7}}"#).with_key("old");
        message.metadata.set("tenant", "acme");
        message.metadata.set("header_x_shop", "north");
        message.metadata.set("header_x_twice", "a, b");
        (message.metadata).set("header_x_long", "a, ".repeat(HEADER_KEYS_MAX));
        let before = AcceptedWith {
            keys: &settings(&json!({"key_header": "X-Customer"})),
            headers: &stored_by("in", "other"),
        };
        let keys = |texts: &[&'static str]| Ok(texts.iter().map(|it| Some((*it).into())).collect());
        let field = |path| json!({"key_field": path});
        let header = |name| json!({"key_header": name});

        let table = [
            (field("order.id"), Some("in"), keys(&["7"])),
            (field("missing"), Some("in"), Ok(vec![None])),
            (
                json!({"key_metadata": "tenant"}),
                Some("in"),
                keys(&["acme"]),
            ),
            (header("X-Customer"), None, keys(&["old"])),
            (header("X-Shop"), Some("in"), keys(&["north"])),
            (header("X-Twice"), Some("in"), keys(&["a", "a, b"])),
            (header("X-Long"), Some("in"), Err(UnknownKey)),
            (
                header("X-Tenant-Id"),
                Some("in"),
                Ok(vec![None, Some("***".into())]),
            ),
            (header("X-Tenant-Session"), Some("in"), Err(UnknownKey)),
            (header("X-Order"), Some("in"), Err(UnknownKey)),
            (field("order.id"), Some("other"), keys(&["old"])),
            (field("order.id"), None, Err(UnknownKey)),
            (field("order.id"), Some("renamed"), Err(UnknownKey)),
        ];
        for (config, source, expected) in table {
            let found = settings(&config).keys_of(&message, source, before);
            assert_eq!(found, expected, "{config} {source:?}");
        }
    }
}
