//! Versions of the defaults that new sources and sinks receive; see
//! [`hermod_sdk::apply_new_defaults`].
//!
//! A key's `x-new` default exists from the version in its `x-new-since`, or from version 1.

use hermod_model::document::ConnectorRef;
use hermod_sdk::internal::OptionSchema;
use serde_json::{Map, Value};

/// Returns a connector's schema without the defaults that were added after a version.
pub fn with_defaults_of(mut schema: Value, version: u8) -> Value {
    let properties = schema.get_mut("properties").and_then(Value::as_object_mut);
    for property in properties
        .into_iter()
        .flat_map(Map::values_mut)
        .filter_map(Value::as_object_mut)
    {
        let since = OptionSchema::from(&*property).new_default_since();
        if since.unwrap_or(1) > u64::from(version) {
            property.remove("x-new");
        }
    }
    schema
}

/// Turns off the warnings about defaults that a document has chosen itself. The schema of a warning's
/// key names the setting in `x-off-with`. Once defaults are filled in, the choice no longer shows.
pub(super) fn silence_chosen(document: &mut Map<String, Value>, schema: &Value) {
    let Some(Value::Object(config)) = ConnectorRef::config_mut(document) else {
        return;
    };

    for (key, property) in OptionSchema::from(schema).properties() {
        if property
            .off_with()
            .is_some_and(|setting| config.contains_key(setting))
        {
            config.entry(key).or_insert(Value::Bool(false));
        }
    }
}

#[cfg(test)]
mod tests {
    use hermod_connectors::SINKS;
    use hermod_engine::internal::DEFAULTS_VERSION;
    use serde_json::json;

    use super::*;

    #[test]
    fn edition_2_has_the_same_defaults_on_every_data_directory() {
        let guards_formulas = |edition: u8, first_run: u8| {
            let sink = json!({"type": "file", "filename": "out.csv"});
            let document = json!({"edition": edition, "source": "generator", "sink": sink});
            let valid = crate::bundle::validate_value("w".as_ref(), document).unwrap();
            let settings = valid.plan_with_defaults(first_run).sinks[0]
                .factory
                .settings();
            settings.get("guard_formulas") == Some(&Value::Bool(true))
        };

        assert!(!guards_formulas(1, 0));
        assert!(guards_formulas(1, DEFAULTS_VERSION));
        assert!(guards_formulas(2, 0));
    }

    #[test]
    fn a_workflow_keeps_the_defaults_of_its_first_run() {
        let postgres = SINKS
            .iter()
            .find(|sink| sink.spec.kind == "postgres")
            .unwrap();
        for (version, expected) in [
            (0, json!({})),
            (1, json!({"missing": "default"})),
            (
                DEFAULTS_VERSION,
                json!({"missing": "default", "apply_as": "replica"}),
            ),
        ] {
            let schema = with_defaults_of(postgres.schema(), version);
            let mut document = json!({"config": {}});
            hermod_sdk::apply_new_defaults(document.as_object_mut().unwrap(), &schema, None);
            assert_eq!(document["config"], expected);
        }
    }
}
