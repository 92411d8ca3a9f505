//! Groups messages by the values of selected fields.

use std::borrow::Cow;

use hermod_sdk::{FieldPath, Message, TransformError, get_path, parse_stored_json};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::graph::{
    images,
    value::{NullRule, canonical_key},
};

/// Maximum length of a group's values in an ID, in bytes. Longer values are hashed.
const ID_BYTES: usize = 100;

/// The fields to group by.
pub(super) struct GroupByFields(Vec<String>);

/// A group's values, as JSON: an array, or an object keyed by path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MessageGroupKey(pub(super) Vec<u8>);

/// The group that a message belongs to.
pub(super) struct MessageGroup {
    /// The key that all spellings of the group's values share.
    pub(super) key: MessageGroupKey,
    /// The key as the message spells it, if that differs. Versions before 0.3.0 stored state under
    /// this key, so operators look there too.
    pub(super) spelling: Option<MessageGroupKey>,
    /// Whether a value is missing or `null`. As in SQL, such a key forms a group but equals nothing.
    pub(super) has_null: bool,
}

impl MessageGroup {
    /// Returns the keys under which the group may have state.
    pub(super) fn stored_keys(&self) -> impl Iterator<Item = &MessageGroupKey> {
        std::iter::once(&self.key).chain(&self.spelling)
    }

    /// Returns the key as the message spells it.
    pub(super) fn as_spelled(&self) -> &MessageGroupKey {
        self.spelling.as_ref().unwrap_or(&self.key)
    }
}

/// Whether a key is an array of values or an object with their paths.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeyLayout {
    Values,
    ByPath,
}

impl GroupByFields {
    pub(super) fn new(paths: Vec<String>) -> Self {
        Self(paths)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn paths(&self) -> &[String] {
        &self.0
    }

    /// Returns a key made of the values alone, so that different fields can produce the same key.
    pub(super) fn value_key(&self, message: &mut Message) -> Result<MessageGroup, TransformError> {
        self.group(message, KeyLayout::Values)
    }

    /// Returns a message's group. Its key includes the paths, so that existing state is not reused
    /// if the grouping fields change.
    pub(super) fn key_for(&self, message: &mut Message) -> Result<MessageGroup, TransformError> {
        self.group(message, KeyLayout::ByPath)
    }

    /// Returns the same as [`key_for`](Self::key_for), given the value at each path.
    pub(super) fn key_from<'a>(
        &self,
        field: impl Fn(&str) -> Option<Cow<'a, Value>>,
        nulls: NullRule,
    ) -> MessageGroup {
        self.group_from(field, nulls, KeyLayout::ByPath)
    }

    fn group(
        &self,
        message: &mut Message,
        layout: KeyLayout,
    ) -> Result<MessageGroup, TransformError> {
        let nulls = NullRule::from_message(message);
        let root = if self.is_empty() {
            &Value::Null
        } else {
            message.payload.value().map_err(images::to_error)?
        };
        let field = |path: &str| get_path(root, path).map(Cow::Borrowed);
        Ok(self.group_from(field, nulls, layout))
    }

    fn group_from<'a>(
        &self,
        field: impl Fn(&str) -> Option<Cow<'a, Value>>,
        nulls: NullRule,
        layout: KeyLayout,
    ) -> MessageGroup {
        if self.is_empty() {
            return MessageGroup {
                key: MessageGroupKey(Vec::new()),
                spelling: None,
                has_null: false,
            };
        }

        let values: Vec<_> = self
            .0
            .iter()
            .map(|path| field(path).filter(|value| !nulls.is_null(value)))
            .map(Option::unwrap_or_default)
            .collect();
        let canonical: Vec<_> = values.iter().map(|value| canonical_key(value)).collect();

        MessageGroup {
            key: self.encode(&values, &canonical, layout),
            spelling: canonical
                .iter()
                .any(Option::is_some)
                .then(|| self.encode(&values, &[], layout)),
            has_null: values.iter().any(|value| value.is_null()),
        }
    }

    /// Writes values as JSON, using the replacement text for those that have one.
    fn encode(
        &self,
        values: &[Cow<'_, Value>],
        replacements: &[Option<String>],
        layout: KeyLayout,
    ) -> MessageGroupKey {
        const INFALLIBLE: &str = "JSON values can be written to memory";

        let has_paths = layout == KeyLayout::ByPath;
        let mut key = Vec::with_capacity(64);
        key.push(if has_paths { b'{' } else { b'[' });
        for (index, (path, value)) in self.0.iter().zip(values).enumerate() {
            if has_paths && self.0[..index].contains(path) {
                continue;
            }
            if index > 0 {
                key.push(b',');
            }
            if has_paths {
                serde_json::to_writer(&mut key, path).expect(INFALLIBLE);
                key.push(b':');
            }
            match replacements.get(index) {
                Some(Some(text)) => key.extend_from_slice(text.as_bytes()),
                _ => serde_json::to_writer(&mut key, value).expect(INFALLIBLE),
            }
        }
        key.push(if has_paths { b'}' } else { b']' });
        MessageGroupKey(key)
    }
}

impl MessageGroupKey {
    /// Writes the values into a payload at their original paths.
    pub(super) fn write(&self, root: &mut Value) {
        let Ok(Value::Object(values)) = parse_stored_json(&self.0) else {
            return;
        };
        for (path, value) in values {
            // The payload is otherwise empty, so this fails only if one path is a prefix of
            // another.
            drop(FieldPath::new(&path).set(root, value));
        }
    }
}

impl MessageGroupKey {
    /// Returns a stable string for use in message IDs.
    pub(super) fn id(&self) -> String {
        match std::str::from_utf8(&self.0) {
            Ok("") => "all".to_owned(),
            Ok(text) if text.len() <= ID_BYTES => text[1..text.len() - 1].to_owned(),
            _ => digest(&self.0),
        }
    }
}

/// Returns a hash that replaces a long value.
pub(super) fn digest(bytes: &[u8]) -> String {
    let digest = Sha256::digest(bytes);
    let prefix = digest.first_chunk::<16>().copied();
    format!("{:032x}", u128::from_be_bytes(prefix.unwrap_or_default()))
}
