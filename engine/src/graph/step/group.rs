//! Groups messages by the values of selected fields.

use hermod_sdk::{FieldPath, Message, TransformError, get_path, parse_stored_json};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

/// Maximum length of a group's values in an ID, in bytes. Longer values are hashed.
const ID_BYTES: usize = 100;

/// The fields to group by.
pub(super) struct GroupByFields(Vec<String>);

/// A group's values, as JSON: an array, or an object keyed by path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MessageGroupKey(pub(super) Vec<u8>);

impl GroupByFields {
    pub(super) fn new(paths: Vec<String>) -> Self {
        Self(paths)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a message's grouping values. A missing field is `null`.
    fn values<'a>(&self, message: &'a mut Message) -> Result<Vec<&'a Value>, TransformError> {
        let root = message.payload.value();
        let root = root.map_err(|error| TransformError::new(error.to_string()))?;
        let values = self.0.iter().map(|path| get_path(root, path));
        Ok(values.map(|value| value.unwrap_or(&Value::Null)).collect())
    }

    /// Returns a key made of the values alone, so that different fields can produce the same key.
    pub(super) fn value_key(
        &self,
        message: &mut Message,
    ) -> Result<MessageGroupKey, TransformError> {
        let values = self.values(message)?;
        let text = serde_json::to_vec(&values);
        text.map(MessageGroupKey)
            .map_err(|error| TransformError::new(error.to_string()))
    }

    /// Returns a message's group key. It includes the paths, so that existing state is not reused
    /// if the grouping fields change.
    pub(super) fn key_for(&self, message: &mut Message) -> Result<MessageGroupKey, TransformError> {
        if self.is_empty() {
            return Ok(MessageGroupKey(Vec::new()));
        }
        let values = self.values(message)?.into_iter().cloned();
        let by_path: Map<String, Value> = self.0.iter().cloned().zip(values).collect();
        Ok(MessageGroupKey(
            Value::Object(by_path).to_string().into_bytes(),
        ))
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
