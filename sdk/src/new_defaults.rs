//! Defaults that apply only to new documents, so that a connector can improve its defaults without
//! changing existing workflows.
//!
//! An absent key always means the connector's original behavior. To give new documents a different
//! value, the key's schema sets `x-new`: that value is filled in when a document is created without
//! the key. Stored documents keep omitting the key and behave as before.
//!
//! A workflow with `edition: 2` or later has these defaults whenever it was created. Built-in connectors
//! therefore add no further `x-new` keys, and tie a new default to an edition with `x-edition`.
//!
//! ```
//! # use schemars::JsonSchema;
//! # #[derive(JsonSchema)]
//! struct Config {
//!     /// Whether zeros are written as such. Absent in stored documents, where it is off.
//!     #[serde(default)]
//!     #[schemars(extend("x-new" = true))]
//!     zeros: bool,
//! }
//! ```

use serde_json::{Map, Value};

use crate::option_schema::OptionSchema;

/// Schema keyword that holds the default for new documents.
const NEW_DEFAULT_KEYWORD: &str = "x-new";

/// Fills in the `x-new` defaults that a source or sink document, `{type, config, …}`, does not set.
///
/// `previous` is the stored document being replaced, if any. Keys that it omits are not added,
/// unless the connector type has changed. An explicit `null` keeps a key unset.
pub fn apply_new_defaults(
    document: &mut Map<String, Value>,
    schema: &Value,
    previous: Option<&Map<String, Value>>,
) {
    let previous = previous.filter(|previous| previous.get("type") == document.get("type"));
    for (name, value) in keys_with_new_default(schema, |property| property.get(NEW_DEFAULT_KEYWORD))
    {
        let was_absent = previous.is_some_and(|previous| config_value(previous, name).is_none());
        if was_absent || config_value(document, name).is_some() {
            continue;
        }
        set_config_value(document, name, value);
    }
}

/// Removes the `x-new` defaults from a schema, so that new documents behave like stored ones.
pub fn remove_new_defaults(schema: &mut Value) {
    let properties = schema.get_mut("properties").and_then(Value::as_object_mut);
    for property in properties.into_iter().flat_map(Map::values_mut) {
        if let Value::Object(property) = property {
            property.remove(NEW_DEFAULT_KEYWORD);
        }
    }
}

/// Writes the original default of each absent `x-new` key into a document, so that it behaves the
/// same when it is created again.
pub fn pin_original_defaults(document: &mut Map<String, Value>, schema: &Value) {
    let original_default = |property| Some(Value::get(property, "default").unwrap_or(&Value::Null));
    for (name, value) in keys_with_new_default(schema, original_default) {
        if config_value(document, name).is_none() {
            set_config_value(document, name, value);
        }
    }
}

/// Returns the keys that have an `x-new` default, each with a value selected from its schema.
fn keys_with_new_default<'a>(
    schema: &'a Value,
    value: impl Fn(&'a Value) -> Option<&'a Value>,
) -> impl Iterator<Item = (&'a str, &'a Value)> {
    let properties = OptionSchema::from(schema).property_schemas();
    let all_properties = properties.into_iter().flatten();
    all_properties
        .filter(|(_, property)| property.get(NEW_DEFAULT_KEYWORD).is_some())
        .filter_map(move |(name, property)| Some((name.as_str(), value(property)?)))
}

fn config_value<'a>(document: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    document.get("config")?.get(name)
}

fn set_config_value(document: &mut Map<String, Value>, name: &str, value: &Value) {
    let config = document
        .entry("config")
        .or_insert_with(|| Value::Object(Map::new()));
    // Validation reports a configuration that is not an object.
    if let Value::Object(config) = config {
        config.insert(name.to_owned(), value.clone());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn with_new_defaults(document: Value, previous: Option<Value>) -> Value {
        let schema = json!({"properties": {
            "a": {"type": "boolean", "default": false, "x-new": true},
            "b": {"type": "string"},
        }});
        let object = |value: Value| value.as_object().cloned().unwrap();
        let mut document = object(document);
        apply_new_defaults(&mut document, &schema, previous.map(object).as_ref());
        document.into()
    }

    #[test]
    fn new_document_gets_defaults_for_unset_keys() {
        let new = json!({"type": "x", "config": {"a": true}});
        assert_eq!(with_new_defaults(json!({"type": "x"}), None), new);
        assert_eq!(
            with_new_defaults(json!({"type": "x", "config": {}}), None),
            new
        );
        for explicit in [json!(false), json!(null)] {
            let document = json!({"type": "x", "config": {"a": explicit}});
            assert_eq!(with_new_defaults(document.clone(), None), document);
        }
        let wrong = json!({"type": "x", "config": 7});
        assert_eq!(with_new_defaults(wrong.clone(), None), wrong);
    }

    #[test]
    fn new_defaults_can_be_removed_from_schema() {
        let mut schema = json!({"properties": {"a": {"default": false, "x-new": true}}});
        remove_new_defaults(&mut schema);
        assert_eq!(schema, json!({"properties": {"a": {"default": false}}}));
    }

    #[test]
    fn stored_document_keeps_omitting_absent_keys() {
        let stored = json!({"type": "x", "config": {"b": "1"}});
        let changed = json!({"type": "x", "config": {"b": "2"}});
        assert_eq!(
            with_new_defaults(changed.clone(), Some(stored.clone())),
            changed
        );
        assert_eq!(
            with_new_defaults(json!({"type": "y"}), Some(stored)),
            json!({"type": "y", "config": {"a": true}}),
            "a changed type counts as new"
        );
        let stored = json!({"type": "x", "config": {"a": false}});
        assert_eq!(
            with_new_defaults(changed, Some(stored)),
            json!({"type": "x", "config": {"b": "2", "a": true}})
        );
    }

    #[test]
    fn original_defaults_can_be_pinned() {
        let schema = json!({"properties": {
            "a": {"default": false, "x-new": true},
            "b": {"x-new": "zero"},
            "c": {"default": 1},
        }});
        let mut document = Map::new();
        pin_original_defaults(&mut document, &schema);
        assert_eq!(
            Value::from(document.clone()),
            json!({"config": {"a": false, "b": null}})
        );
        let before = document.clone();
        apply_new_defaults(&mut document, &schema, None);
        assert_eq!(document, before);
    }
}
