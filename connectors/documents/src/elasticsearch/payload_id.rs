//! Takes `_id` out of a payload, because the cluster rejects a body that has this field.

use bytes::Bytes;
use serde_json::{Map, Value};

/// The field that keeps a payload's `_id` if the document gets another ID.
const RENAMED: &str = "original_id";

/// A payload that has a top-level `_id`, as every MongoDB document does.
pub(super) struct PayloadId {
    /// The ID as the key of a MongoDB change spells it.
    pub(super) text: String,
    value: Value,
    other_fields: Map<String, Value>,
}

impl PayloadId {
    pub(super) fn find(document: &[u8]) -> Option<Self> {
        memchr::memmem::find(document, br#""_id""#)?;
        let Ok(Value::Object(mut other_fields)) = hermod_sdk::parse_json(document) else {
            return None;
        };
        let value = other_fields.shift_remove("_id")?;
        let text = match value
            .get("$oid")
            .or(value.get("$numberLong"))
            .unwrap_or(&value)
        {
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        Some(Self {
            text,
            value,
            other_fields,
        })
    }

    /// Returns the body for the document with the given ID.
    pub(super) fn into_body(mut self, id: &str) -> Result<Bytes, String> {
        if self.text != id
            && self
                .other_fields
                .insert(RENAMED.to_owned(), self.value)
                .is_some()
        {
            return Err(format!(
                "the payload's `_id` is not the document's ID, and cannot be kept as `{RENAMED}` \
                 because that field exists. Rename one of them"
            ));
        }
        Ok(Value::Object(self.other_fields).to_string().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_leaves_the_body_and_is_never_lost() {
        let body =
            |json: &str, id| PayloadId::find(json.as_bytes()).map(|found| found.into_body(id));
        assert_eq!(body(r#"{"a":{"_id":1}}"#, "1"), None);
        let stripped = Some(Ok(r#"{"n":1.50}"#.into()));
        assert_eq!(body(r#"{"_id":7,"n":1.50}"#, "7"), stripped);
        assert_eq!(body(r#"{"_id":{"$oid":"5e"},"n":1.50}"#, "5e"), stripped);
        assert_eq!(
            body(r#"{"_id":7}"#, "8"),
            Some(Ok(r#"{"original_id":7}"#.into()))
        );
        assert!(body(r#"{"_id":7,"original_id":1}"#, "8").unwrap().is_err());
    }
}
