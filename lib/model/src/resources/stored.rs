//! Responses that contain a stored document.

use schemars::JsonSchema;
use serde::{
    Deserialize, Serialize, Serializer,
    ser::{Error as _, SerializeMap as _},
};
use serde_json::{Map, Value};

/// What the API adds to every stored document.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct StoredMetadata {
    /// Object version, for use in `If-Match`.
    pub etag: String,
    /// Creation time.
    pub created_at: String,
    /// Last modification time.
    pub changed_at: String,
}

/// A document with the fields of a view written over it. The document's other fields, and the
/// order of all of them, are kept.
pub struct WithDocument<View> {
    /// The document.
    pub document: Map<String, Value>,
    /// The fields that replace or follow its own.
    pub view: View,
}

impl<View> WithDocument<View> {
    /// Writes a view over a document. Anything but an object counts as an empty one.
    pub fn new(document: Value, view: View) -> Self {
        let document = match document {
            Value::Object(members) => members,
            _ => Map::new(),
        };
        Self { document, view }
    }
}

impl<View: Serialize> Serialize for WithDocument<View> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Value::Object(fields) = serde_json::to_value(&self.view).map_err(S::Error::custom)?
        else {
            return Err(S::Error::custom("a view must be an object"));
        };

        let mut map = serializer.serialize_map(None)?;
        for (key, value) in &self.document {
            map.serialize_entry(key, fields.get(key).unwrap_or(value))?;
        }
        for (key, value) in fields
            .iter()
            .filter(|(key, _)| !self.document.contains_key(*key))
        {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unknown_fields_their_order_and_the_text_of_numbers_survive() {
        let document = serde_json::from_str(r#"{"z":1.10,"id":"old","a":0.0000001}"#).unwrap();
        let sent = WithDocument::new(document, json!({"etag": "1", "id": "new"}));
        assert_eq!(
            serde_json::to_string(&sent).unwrap(),
            r#"{"z":1.10,"id":"new","a":0.0000001,"etag":"1"}"#
        );
    }
}
